-- Runs a list of commands if no record has changed since it was read.
--
-- KEYS: the records hash, the event stream, then every other key that a command uses.
-- ARGV: n, the n expected stamps joined, n ids, then for each command its name, the
-- position of its key in KEYS, its number of arguments and the arguments.
-- Returns 1, or 0 after a conflict.

local n, stamps = tonumber(ARGV[1]), {}
local records = redis.call('HMGET', KEYS[1], unpack(ARGV, 3, n + 2))
for i = 1, n do
  stamps[i] = records[i] and string.sub(records[i], -8) or '--------'
end
if table.concat(stamps) ~= ARGV[2] then
  return 0
end

local at = n + 3
while at <= #ARGV do
  local name, key, count = ARGV[at], KEYS[tonumber(ARGV[at + 1])], tonumber(ARGV[at + 2])
  if name ~= 'UNLIST' then
    redis.call(name, key, unpack(ARGV, at + 3, at + 2 + count))
  elseif redis.call('EXISTS', key) == 0 then -- remove an empty index from its directory
    redis.call('SREM', KEYS[tonumber(ARGV[at + 3])], ARGV[at + 4])
  end
  at = at + 3 + count
end

if redis.call('EXISTS', KEYS[1]) == 0 then
  redis.call('DEL', KEYS[2])
end
return 1
