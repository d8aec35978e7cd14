-- Deletes a key that has a value, and replies whether it did.
local done = ...
if redis.call('GET', key) ~= done then return '' end
redis.call('DEL', key)
return 'freed'
