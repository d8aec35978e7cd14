-- Parses a key. Its value is a header and an entry for each owner, with times in microseconds on
-- the store's clock:
--
--   cost freedAt fullSince refusedAt nextReturn interval;owner sequence running lease waiting since claim [rank];...
--
--   cost                  moving average of how long a job has its permit; 0 = unknown
--   freedAt               when a job last ended
--   fullSince, refusedAt  the first and the latest refusal of the current busy period
--   nextReturn, interval  the next return time for a postponed job, and the spacing of the last ones
--   lease, claim          when running and waiting stop counting
--   since                 from when the owner has waited without getting a permit
--   rank                  that of its most urgent waiting job. Releases that do not know it drop it.
local ENTRY = '(;(%w+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) ?(%d?))'

local t, min, max, tonumber = now(), math.min, math.max, tonumber

-- header returns the six numbers of a stored value, or those of a missing key.
local function header(stored)
  if not stored then return 0, t, 0, 0, 0, 0 end
  local cost, freedAt, fullSince, refusedAt, nextReturn, interval = stored:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+)')
  return tonumber(cost), tonumber(freedAt), tonumber(fullSince), tonumber(refusedAt), tonumber(nextReturn), tonumber(interval)
end

local function postponed(nextReturn, interval) return nextReturn > t and math.ceil((nextReturn - t) / max(interval, 1)) or 0 end
