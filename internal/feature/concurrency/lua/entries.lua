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

-- header returns the six numbers of a stored value, or those of a missing key.
local function header(stored)
  if not stored then return 0, t, 0, 0, 0, 0 end
  local cost, freed, full, refused, tail, interval = stored:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+)')
  return tonumber(cost), tonumber(freed), tonumber(full), tonumber(refused), tonumber(tail), tonumber(interval)
end

local function postponed(tail, interval) return tail > t and math.ceil((tail - t) / max(interval, 1)) or 0 end
