-- Records the end of a delivery: "succeeded" or "failed" after a run, or "dropped" without one.
-- @include record
local number, ending = ...
number = tonumber(number)

local VACANT = 1 -- as older, it is overtaken by the next job that arrives; see admit.lua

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
