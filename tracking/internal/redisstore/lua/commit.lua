-- Runs a list of commands if no entry has changed since it was read.
--
-- KEYS: the records hash, the event stream, a key that never exists (see state.FenceSuffix), then
-- every other key that a command uses.
-- ARGV: n, the n expected stamps joined, the position of the commands, the stamp of this call,
-- n ids, further arguments, then the commands. A command is its name, the position of its key in
-- KEYS, and its first and last argument in ARGV, so that several can share their arguments.
-- Returns 1, or 0 after a conflict.
-- @include field_marks
local jobs, events = KEYS[1], KEYS[2]
local n, expected, commandsAt, ownStamp = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]), ARGV[4]

local records, stamps, sub = redis.call('HMGET', jobs, unpack(ARGV, 5, n + 4)), {}, string.sub
for i = 1, n do
  stamps[i] = records[i] and sub(records[i], -8) or '--------'
  if stamps[i] == ownStamp then return 1 end -- the client has resent the call
end
if table.concat(stamps) ~= expected then
  return 0
end

-- A full server refuses only a script's first write, and never a deletion. Jobs must be able
-- to finish there, because only finished records can be evicted. No job has an empty id.
redis.call('HDEL', jobs, '')

local fields = {} -- the indexes of fields that this write updates
for at = commandsAt, #ARGV, 4 do
  local name, key, first, last = ARGV[at], KEYS[tonumber(ARGV[at + 1])], tonumber(ARGV[at + 2]), tonumber(ARGV[at + 3])
  if name == 'FIELD' then -- ZADD to an index that a tracker has started
    if redis.call('EXISTS', key) == 1 then
      fields[#fields + 1] = key
      if first <= last then redis.call('ZADD', key, unpack(ARGV, first, last)) end
    end
  elseif name == 'XADD' and #fields > 0 then
    local previous = lastWrite(events)
    local own = redis.call(name, key, unpack(ARGV, first, last))
    for _, index in ipairs(fields) do advanceTip(index, previous, own) end
  elseif name ~= 'UNLIST' then
    redis.call(name, key, unpack(ARGV, first, last))
  elseif redis.call('EXISTS', key) == 0 then -- remove an empty index from its directory
    redis.call('SREM', KEYS[tonumber(ARGV[first])], ARGV[last])
  end
end

if redis.call('EXISTS', jobs) == 0 then
  redis.call('DEL', events, unpack(fields))
end
return 1
