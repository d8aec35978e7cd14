-- Closes the gaps that keys_erase.lua has left in a group, and deletes the group if it is empty.
-- KEYS erasures keys…   ARGV group   Returns 1 if the call must be repeated, or else 0.
return close_gaps(KEYS[1], ARGV[1]) and 1 or 0
