-- Deletes a lock if it holds its owner's token.
local lock, token = KEYS[1], ARGV[1]
return redis.call('GET', lock) == token and redis.call('DEL', lock)
