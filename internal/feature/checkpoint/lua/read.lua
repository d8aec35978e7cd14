-- Replies with the text that write.lua has stored, or with an empty one.
return redis.call('GET', key)
