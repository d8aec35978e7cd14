-- Tries a write that changes nothing. From Redis 7 on it also asks the ACL about each command,
-- which takes the given number of arguments after its key.
local probe = KEYS[1]

redis.call('HDEL', probe, '')
local commands = {DEL = 0, EXISTS = 0, HGET = 1, HINCRBY = 2, HMGET = 1, HSET = 2, LRANGE = 2, LTRIM = 2, RPUSH = 1,
  SADD = 1, SMEMBERS = 0, SREM = 1, XADD = 3, XRANGE = 2, XREVRANGE = 2, ZADD = 2, ZCARD = 0, ZCOUNT = 2,
  ZRANGEBYSCORE = 2, ZREM = 1, ZREVRANGEBYSCORE = 2}
for name, n in pairs(rawget(redis, 'acl_check_cmd') and commands or {}) do
  if not redis.acl_check_cmd(name, probe, unpack({'0', '0', '0'}, 1, n)) then
    return redis.error_reply('NOPERM the user may not run ' .. name)
  end
end
return 1
