-- Makes conditional writes and replies with the time, their outcomes, and "field revision record" for
-- each record that has changed since the cursor. A write is: field, expected revision, room, end, record.
--
-- The hash has the records, and two sorted sets their revisions and ends. A revision is a time in
-- microseconds, so it still grows after the store has lost its data. A resent write is a conflict.
-- @keys :revisions :ends
local args = {...}
local revisions, ends = key .. ':revisions', key .. ':ends'
local function whole(n) return string.format('%.0f', n) end
local millis = whole(math.floor(now() / 1000))

for _, field in ipairs(redis.call('ZRANGE', ends, '-inf', millis, 'BYSCORE', 'LIMIT', 0, 1000)) do
  redis.call('HDEL', key, field)
  redis.call('ZREM', revisions, field)
  redis.call('ZREM', ends, field)
end

local outcomes, latest = {}, nil
for i = 2, #args, 5 do
  local field, expected, room = args[i], tonumber(args[i + 1]), tonumber(args[i + 2])
  local revision = redis.call('ZSCORE', revisions, field)
  local outcome = 'w'
  if revision and tonumber(revision) ~= expected then
    outcome = 'c'
  elseif not revision and redis.call('HLEN', key) >= room then
    outcome = 'n'
  else
    latest = latest or tonumber(redis.call('ZRANGE', revisions, 0, 0, 'REV', 'WITHSCORES')[2] or 0)
    latest = math.max(latest + 1, now())
    write('ZADD', ends, args[i + 3], field)
    write('ZADD', revisions, whole(latest), field)
    write('HSET', key, field, args[i + 4])
  end
  outcomes[#outcomes + 1] = outcome
end
if latest then
  local ttl = whole(math.max(redis.call('ZRANGE', ends, 0, 0, 'REV', 'WITHSCORES')[2] - millis, 1))
  for _, name in ipairs({key, revisions, ends}) do redis.call('PEXPIRE', name, ttl) end
end

local reply = {millis, table.concat(outcomes)}
local changed = redis.call('ZRANGE', revisions, '(' .. args[1], '+inf', 'BYSCORE', 'WITHSCORES')
for i = 1, #changed, 2 do
  reply[#reply + 1] = changed[i]
  reply[#reply + 1] = whole(tonumber(changed[i + 1]))
  reply[#reply + 1] = redis.call('HGET', key, changed[i]) or ''
end
return reply
