-- Replies with the store's time in microseconds.
return string.format('%.0f', now())
