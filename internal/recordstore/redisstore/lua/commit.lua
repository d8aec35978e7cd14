-- Runs a list of commands if no entry has changed since it was read.
--
-- KEYS: the records hash, the event stream, a key that never exists (see state.FenceSuffix), then
-- every other key that a command uses.
-- ARGV: n, the n expected stamps joined, the position of the commands, the stamp of this call,
-- n ids, further arguments, then the commands. A command is its name, the position of its key in
-- KEYS, and its first and last argument in ARGV, so that several can share their arguments.
-- Returns an empty list, or after a conflict the stored entries.
-- luacheck: globals ARGV (the numbers of new records are put into it)
-- @include field_marks
-- @include varint
local jobs, events = KEYS[1], KEYS[2]
local n, expected, commandsAt, ownStamp = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]), ARGV[4]

local records, stamps, sub = redis.call('HMGET', jobs, unpack(ARGV, 5, n + 4)), {}, string.sub
for i = 1, n do
  stamps[i] = records[i] and sub(records[i], -8) or '--------'
  if stamps[i] == ownStamp then return {} end -- the client has resent the call
end
if table.concat(stamps) ~= expected then
  return records
end

-- A full server refuses only a script's first write, and never a deletion. Jobs must be able
-- to finish there, because only finished records can be evicted. No job has an empty id.
redis.call('HDEL', jobs, '')

local base -- the new records get the sequence numbers after it
local deletes -- whether entries may have gone
local fields = {} -- the indexes of fields that this write updates
for at = commandsAt, #ARGV, 4 do
  local name, key, first, last = ARGV[at], KEYS[tonumber(ARGV[at + 1])], tonumber(ARGV[at + 2]), tonumber(ARGV[at + 3])
  if name == 'NUMBER' then -- pairs of an entry's position and the offset of a number in it
    local count = (last - first + 1) / 2
    base = redis.call('HINCRBY', key, 'seq', count) - count
    for i = count, 1, -1 do -- backwards, because a number moves the later ones of its entry
      local position, offset = tonumber(ARGV[first + 2 * i - 2]), tonumber(ARGV[first + 2 * i - 1])
      local entry = ARGV[position]
      ARGV[position] = sub(entry, 1, offset) .. signedVarint(base + i) .. sub(entry, offset + 2)
    end
  elseif name == 'SCORES' then -- the positions of ordinals
    for i = first, last do
      local position = tonumber(ARGV[i])
      ARGV[position] = string.format('%.0f', base + ARGV[position])
    end
  elseif name == 'MEMBERS' then -- the positions of members of field indexes, which start with ordinals
    for i = first, last do
      local position = tonumber(ARGV[i])
      local member = ARGV[position]
      local number = base + tonumber(sub(member, 1, 14), 16)
      ARGV[position] = string.format('%07x%07x', math.floor(number / 2 ^ 28), number % 2 ^ 28) .. sub(member, 15)
    end
  elseif name == 'FIELD' then -- ZADD to an index that a tracker has started
    if redis.call('EXISTS', key) == 1 then
      fields[#fields + 1] = key
      if first <= last then redis.call('ZADD', key, unpack(ARGV, first, last)) end
    end
  elseif name == 'XADD' and #fields > 0 then
    local previous = lastWrite(events)
    local own = redis.call(name, key, unpack(ARGV, first, last))
    for _, index in ipairs(fields) do advanceTip(index, previous, own) end
  elseif name ~= 'UNLIST' then
    deletes = deletes or name == 'HDEL'
    redis.call(name, key, unpack(ARGV, first, last))
  elseif redis.call('EXISTS', key) == 0 then -- remove an empty index from its directory
    redis.call('SREM', KEYS[tonumber(ARGV[first])], ARGV[last])
  end
end

if deletes and redis.call('EXISTS', jobs) == 0 then
  redis.call('DEL', events, unpack(fields))
end
return {}
