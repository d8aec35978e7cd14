-- Extends a lock if it holds its owner's token. Returns false if it does not.
local lock = KEYS[1]
local token, lifetime_ms = unpack(ARGV)
return redis.call('GET', lock) == token and redis.call('PEXPIRE', lock, lifetime_ms)
