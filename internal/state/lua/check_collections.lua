-- Uses every command on hashes and sorted sets, and leaves no data behind.
-- @keys :hash :sorted
local hash, sorted = key .. ':hash', key .. ':sorted'
write('HSET', hash, 'f', 1)
redis.call('PEXPIRE', hash, 1000)
for _, command in ipairs({{'HSETNX', 'f', 1}, {'HINCRBY', 'f', 1}, {'HGET', 'f'}, {'HMGET', 'f'}, {'HLEN'}, {'HGETALL'}, {'HDEL', 'f'}}) do
  redis.call(command[1], hash, unpack(command, 2))
end
redis.call('ZADD', sorted, 1, 'm')
redis.call('PEXPIRE', sorted, 1000)
for _, command in ipairs({{'ZSCORE', 'm'}, {'ZCARD'}, {'ZCOUNT', 0, 1}, {'ZRANGE', 0, 1}, {'ZREM', 'm'}}) do
  redis.call(command[1], sorted, unpack(command, 2))
end
return ''
