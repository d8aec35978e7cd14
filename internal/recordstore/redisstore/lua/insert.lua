-- Records a single publish, unless its id is known. It does what commit.lua would, without a list of commands to interpret.
--
-- KEYS: as named below, then a key that never exists (see state.FenceSuffix).
-- ARGV: as named below. The entry is head, the record's number and tail. tail ends with the stamp of this call.
-- Returns an empty list, or after a conflict a list of the stored entry.
local jobs, envelopes, counters, events, stateIndex, typeIndex, byState, byType = unpack(KEYS)
local id, head, tail, envelope, event, streamLength, streamField, stateIndexName, typeIndexName = unpack(ARGV)
-- @include varint

local stored = redis.call('HGET', jobs, id)
if stored then
  local isResent = string.sub(stored, -8) == string.sub(tail, -8)
  return isResent and {} or {stored}
end

-- This lets the script write to a full server, as in commit.lua.
redis.call('HDEL', jobs, '')
local number = redis.call('HINCRBY', counters, 'seq', '1')
redis.call('HSET', jobs, id, head .. signedVarint(number) .. tail)
redis.call('HSET', envelopes, id, envelope)
local score = string.format('%.0f', number)
redis.call('ZADD', stateIndex, score, id)
redis.call('ZADD', typeIndex, score, id)
redis.call('SADD', byState, stateIndexName)
redis.call('SADD', byType, typeIndexName)
redis.call('XADD', events, 'MAXLEN', '~', streamLength, '*', streamField, event)
return {}
