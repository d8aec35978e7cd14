-- Overwrites one field of the bucket that is the key.
local field, value, ttlMillis = ...
write('HSET', key, field, value)
redis.call('PEXPIRE', key, ttlMillis)
return ''
