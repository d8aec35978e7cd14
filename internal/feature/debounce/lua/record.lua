-- Reads and writes a key: one string of numbers, followed by the id of its latest job. Times and sequence
-- numbers are microseconds on the store's clock, and 0 means none.
--
--   issued        the highest number that a publisher was given
--   latest        the highest number that the broker is known to have
--   publish       identifies that job's publish
--   first         the number of the first job of its burst
--   due           when the last job of the key is due
--   ran           the highest number whose handler was called
--   succeeded     the highest number whose handler succeeded
--   older, newer  jobs that ended a burst at its maximum wait, and that later bursts do not supersede
--
-- older keeps its job until that has run, so that a backlog cannot starve an endless burst. newer
-- is replaced by each burst, so that a job that never arrives cannot either.
--
-- A key lasts for 7 days after its due time while a job is waiting, and otherwise for one day.
-- @keys :run
local DAY = 86400000

local loaded, text, issued, latest, publish, first, due, ran, succeeded, older, newer, latestID

-- load makes a key and its stored value the subject of the other functions.
local function load(name, stored)
  loaded, text = name, stored or '0 0 0 0 0 0 0 0 0 '
  issued, latest, publish, first, due, ran, succeeded, older, newer, latestID =
    text:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')
  issued, latest, publish, first, due = tonumber(issued), tonumber(latest), tonumber(publish), tonumber(first), tonumber(due)
  ran, succeeded, older, newer = tonumber(ran), tonumber(succeeded), tonumber(older), tonumber(newer)
end

local function decimal(n) return string.format('%.0f', n) end

local function save()
  local changed = string.format('%.0f %.0f %.0f %.0f %.0f %.0f %.0f %.0f %.0f ',
    issued, latest, publish, first, due, ran, succeeded, older, newer) .. latestID
  if changed == text then return end
  local days = latest > ran and 7 or 1
  set(loaded, changed, 'PX', decimal(math.max(due - now(), 0) / 1000 + days * DAY))
end

-- running returns the number of the job that holds the lease, or nil.
local function running()
  return tonumber((redis.call('GET', loaded .. ':run') or ''):match('^L(%d+)/') or '')
end

local function inBurst() return latest > math.max(ran, newer, running() or 0) end

local function confirm(number, itsPublish, id)
  if number <= latest then return end
  if not inBurst() then first = number end
  latest, publish, latestID = number, itsPublish, id
end
