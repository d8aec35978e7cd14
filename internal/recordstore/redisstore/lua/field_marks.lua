-- The index of a field is a sorted set. A record's score is its term, and its member is its sequence
-- number in 14 hexadecimal digits and its key. The set also holds the marks that say what it lacks,
-- so that they cannot outlive it. A mark is the one member with a negative score, after a letter.
local TIP = {score = -1, letter = 't'}    -- the id of the latest write in the event stream that is accounted for
local MISSED = {score = -2, letter = 'm'} -- "FROM TO": writes after FROM, up to TO, may not have updated the index
local BUILD = {score = -3, letter = 'p'}  -- "NAME BELOW": see recordstore.Coverage

local function getMark(index, mark)
  local member = redis.call('ZRANGEBYSCORE', index, mark.score, mark.score)[1]
  return member and string.sub(member, 2)
end

local function replaceMark(index, mark, old, new)
  if old then redis.call('ZREM', index, mark.letter .. old) end
  if new then redis.call('ZADD', index, mark.score, mark.letter .. new) end
end

local function lastWrite(stream)
  local entry = redis.call('XREVRANGE', stream, '+', '-', 'COUNT', 1)[1]
  return entry and entry[1] or '0-0'
end

-- Accounts for the writes up to own. Every writer appends to the stream, so if the write before own is
-- not the tip, a writer without this index has been there.
local function advanceTip(index, previous, own)
  local tip = getMark(index, TIP)
  if not tip or tip == own then return end
  replaceMark(index, TIP, tip, own)
  if tip ~= previous then
    local missed = getMark(index, MISSED)
    replaceMark(index, MISSED, missed, string.match(missed or tip, '^%S+') .. ' ' .. previous)
  end
end
