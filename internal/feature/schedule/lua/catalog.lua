-- The key is a string that exists while there are run-time schedules. Readers check it first, which
-- keeps an idle poll cheap. These keys start with it:
--
--   :summaries, :contents  hashes of JSON by name
--   :progress              hash by name: revision, position, last run, lease owner and error
--   :names                 sorted set of names, by the number that :sequence gave them
--   :sequence              hash: "last" is the latest number, and "clock" the latest time in use
--   :due:SHARD             sorted set of the shard's active schedules, by next tick or end of lease
--   :lanes                 sorted set of shards, by a time no later than their first due time
--
-- The stored name of a shard is "lane", in that key and in a reply of save.lua.
--
-- A due time only says when to look at a schedule. Its position decides which ticks are published.
-- Times are in milliseconds.
-- @keys :summaries :contents :progress :names :sequence :lanes
local summaries, contents, progress = key .. ':summaries', key .. ':contents', key .. ':progress'
local names, sequence, shards = key .. ':names', key .. ':sequence', key .. ':lanes'

local function dueKey(shard) return key .. ':due:' .. shard end

local function millis(later) return string.format('%.0f', math.floor(now() / 1000) + (later or 0)) end

local function later(a, b) return tonumber(a) > tonumber(b) and a or b end

local function decode(text)
  local revision, position, last, owner, failure = string.match(text or '', '^(%S+) (%d+) (%d+) (%S*) (.*)$')
  return revision and {revision = revision, position = position, last = last, owner = owner, failure = failure}
end

local function encode(p) return table.concat({p.revision, p.position, p.last, p.owner, p.failure}, ' ') end

local function push(list, a, b)
  list[#list + 1] = a
  list[#list + 1] = b
end

local function writeAll(command, target, list)
  if #list > 0 then write(command, target, unpack(list)) end
end

local function readAll(hash, list) return #list > 0 and redis.call('HMGET', hash, unpack(list)) or {} end

-- records returns the time and the name, summary, content, progress and optional due time of each
-- schedule. It also returns the progress alone.
local function records(list, dueTimes)
  local reply, summary, content, state = {millis()}, readAll(summaries, list), readAll(contents, list), readAll(progress, list)
  for i, name in ipairs(list) do
    push(reply, name, summary[i] or '')
    push(reply, content[i] or '', state[i] or '')
    reply[#reply + 1] = dueTimes and dueTimes[i] or '0'
  end
  return reply, state
end

local function reindex(shard)
  local first = redis.call('ZRANGE', dueKey(shard), 0, 0, 'WITHSCORES')
  if first[1] then write('ZADD', shards, first[2], shard) else redis.call('ZREM', shards, shard) end
end

local function leave(shard, name)
  redis.call('ZREM', dueKey(shard), name)
  if redis.call('ZCARD', dueKey(shard)) == 0 then redis.call('ZREM', shards, shard) end
end

-- noteTime remembers the latest time in use, which shows later that the clock has gone back.
local function noteTime(time)
  write('HSET', sequence, 'clock', later(time, redis.call('HGET', sequence, 'clock') or '0'))
end
