-- Deletes a key that one job has marked done, with or without an owner or note.
local done, ownedPrefix = ...
local value = redis.call('GET', key)
if value and (value == done or value:sub(1, #ownedPrefix) == ownedPrefix) then redis.call('DEL', key) end
return ''
