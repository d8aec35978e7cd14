-- Parses a key. Its value is a header and an entry for each holder, with times in microseconds on
-- the store's clock:
--
--   cost freed full refused tail interval;holder sequence running lease waiting since claim;...
--
--   cost            moving average of how long a job has its place; 0 = unknown
--   freed           when a job last ended
--   full, refused   the first and the latest refusal of the current busy period
--   tail, interval  the next return time for a postponed job, and the spacing of the last ones
--   lease, claim    when running and waiting stop counting
--   since           from when the holder has waited without getting a place
local ENTRY = '(;(%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+))'

local t, min, max, tonumber = now(), math.min, math.max, tonumber
local stored = redis.call('GET', key)
local cost, freed, full, refused, tail, interval = 0, t, 0, 0, 0, 0
if stored then
  cost, freed, full, refused, tail, interval = stored:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+)')
  cost, freed, full = tonumber(cost), tonumber(freed), tonumber(full)
  refused, tail, interval = tonumber(refused), tonumber(tail), tonumber(interval)
end

local function postponed() return tail > t and math.ceil((tail - t) / max(interval, 1)) or 0 end
