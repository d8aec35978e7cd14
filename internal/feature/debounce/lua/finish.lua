-- Records the end of a delivery: "succeeded" or "failed" after a run, or "dropped" without one. It also
-- frees the lease of an owner.
-- @include record
local VACANT = 1 -- the next job that arrives overtakes this value of older; see admit.lua
local oneDay = decimal(DAY)

-- @each
local number, ending, owner = ...
local stored = redis.call('GET', key)
if owner ~= '' and redis.call('GET', key .. ':run') == 'L' .. owner then redis.call('DEL', key .. ':run') end

-- Most runs are successes of the latest job of a key that has no earlier burst. They set ran and succeeded.
local before, itsLatest, itsDue, after = (stored or ''):match('^(%d+ (%d+) %d+ %d+ (%d+) )%d+ %d+( 0 0 .*)$')
if ending == 'succeeded' and itsLatest == number and tonumber(itsDue) <= now() then
  set(key, before .. number .. ' ' .. number .. after, 'PX', oneDay)
  return ''
end

load(key, stored)
number = tonumber(number)
if ending == 'dropped' then
  if number == older or number == newer and older == 0 then older = VACANT end
  if number == latest and older == VACANT then older = 0 end -- no job is left to take its place
else
  if ending == 'succeeded' then succeeded = math.max(succeeded, number) end
  ran = math.max(ran, number)
  if older <= ran then older = 0 end
  if newer <= ran then newer = 0 end
end
save()
return ''
