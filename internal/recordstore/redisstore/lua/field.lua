-- Reads and maintains the index of a field. ARGV is the name of an operation and its arguments.
-- An operation that is sent twice leaves the index correct.
-- @include field_marks
local index, events, envelopes = KEYS[1], KEYS[2], KEYS[3]
local operations = {}

-- Returns the marks BUILD and MISSED, or nothing.
function operations.coverage(lifetime)
  if redis.call('PEXPIRE', index, lifetime) == 0 then return {} end
  local last = lastWrite(events)
  advanceTip(index, last, last)
  return {getMark(index, BUILD) or '', getMark(index, MISSED) or ''}
end

function operations.start(lifetime, build, streamField, noEvents)
  local last = lastWrite(events)
  if last == '0-0' then -- a trimmed stream is recognised by the loss of the tip's entry
    last = redis.call('XADD', events, '*', streamField, noEvents)
  end
  replaceMark(index, TIP, getMark(index, TIP), last)
  replaceMark(index, MISSED, getMark(index, MISSED), nil)
  replaceMark(index, BUILD, getMark(index, BUILD), build)
  return redis.call('PEXPIRE', index, lifetime)
end

function operations.advance(old, new)
  if getMark(index, BUILD) ~= old then return 0 end
  replaceMark(index, BUILD, old, new)
  return 1
end

-- The range may have grown at its end since it was read.
function operations.clear(from, to)
  local missed = getMark(index, MISSED)
  local first, last = string.match(missed or '', '^(%S+) (%S+)$')
  if first == from then
    replaceMark(index, MISSED, missed, last ~= to and to .. ' ' .. last)
  end
  return 1
end

-- Takes triples of a member, its term, and the SHA-1 of the envelope that the term is from.
function operations.set()
  if redis.call('EXISTS', index) == 0 then return 0 end
  for at = 2, #ARGV, 3 do
    local member, term, hash = ARGV[at], ARGV[at + 1], ARGV[at + 2]
    local envelope = redis.call('HGET', envelopes, string.sub(member, 15))
    if envelope and redis.sha1hex(envelope) == hash then
      if term == '0' then redis.call('ZREM', index, member) else redis.call('ZADD', index, term, member) end
    end
  end
  return 1
end

-- Returns the first rank from low to high whose sequence number is at least seq, or high.
local function rankOf(seq, low, high)
  while low < high do
    local middle = math.floor((low + high) / 2)
    local member = redis.call('ZRANGE', index, middle, middle)[1]
    if tonumber(string.sub(member, 1, 14), 16) < seq then low = middle + 1 else high = middle end
  end
  return low
end

-- Returns up to limit members of each term that follow the sequence number from, or nil unless the index is built.
function operations.find(from, ascending, limit, ...)
  if not string.find(getMark(index, BUILD) or '', ' 0$') then return nil end
  local found = {}
  for _, term in ipairs({...}) do
    local low = redis.call('ZCOUNT', index, '-inf', '(' .. term)
    local high = low + redis.call('ZCOUNT', index, term, term)
    if ascending == '1' then
      low = rankOf(from + 1, low, high)
      high = math.min(high, low + limit)
    else
      high = rankOf(tonumber(from), low, high)
      low = math.max(low, high - limit)
    end
    for _, member in ipairs(redis.call('ZRANGE', index, low, high - 1)) do found[#found + 1] = member end
  end
  return found
end

-- fraction is the position among the records, from 0 to 1.
function operations.sample(fraction, limit)
  local marks, size = redis.call('ZCOUNT', index, '-inf', 0), redis.call('ZCARD', index)
  local first = math.floor(fraction * (size - marks + limit)) - limit + marks
  return redis.call('ZRANGE', index, math.max(first, marks), math.max(first + limit, marks))
end

return operations[ARGV[1]](unpack(ARGV, 2))
