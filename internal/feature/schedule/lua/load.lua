-- Replies with the time and the records of the given names.
-- @include catalog
local wanted = redis.call('GET', key) and {...} or {}
return (records(wanted))
