package debounce

import "github.com/goconsumer/consumer/internal/state"

// record starts every script. A key is one string of numbers, followed by the id of its latest
// job. Times and sequence numbers are microseconds on the store's clock, and 0 means none.
//
//	issued     the highest number that a publisher was given
//	latest     the highest number that the broker is known to have
//	publish    identifies that job's publish
//	first      the number of the first job of its burst
//	due        when the last job of the key is due
//	ran        the highest number whose handler was called
//	succeeded  the highest number whose handler succeeded
//	older, newer  jobs that ended a burst at its maximum wait, and that later bursts do not supersede
//
// older keeps its job until that has run, so that a backlog cannot starve an endless burst. newer
// is replaced by each burst, so that a job that never arrives cannot either.
//
// A key lasts for 7 days after its due time while a job is waiting, and otherwise for one day.
const record = `
local text = redis.call('GET', key) or '0 0 0 0 0 0 0 0 0 '
local issued, latest, publish, first, due, ran, succeeded, older, newer, latestID =
  text:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (.*)$')
issued, latest, publish, first, due = tonumber(issued), tonumber(latest), tonumber(publish), tonumber(first), tonumber(due)
ran, succeeded, older, newer = tonumber(ran), tonumber(succeeded), tonumber(older), tonumber(newer)

local function save()
  local changed = string.format('%.0f %.0f %.0f %.0f %.0f %.0f %.0f %.0f %.0f ',
    issued, latest, publish, first, due, ran, succeeded, older, newer) .. latestID
  if changed == text then return end
  local days = latest > ran and 7 or 1
  set(key, changed, 'PX', string.format('%.0f', math.max(due - now(), 0) / 1000 + days * 86400000))
end

-- running returns the number of the job that holds the lease, or nil.
local function running()
  return tonumber((redis.call('GET', key .. '` + leaseSuffix + `') or ''):match('^L(%d+)/') or '')
end

local function inBurst() return latest > math.max(ran, newer, running() or 0) end

local function confirm(number, of, id)
  if number <= latest then return end
  if not inBurst() then first = number end
  latest, publish, latestID = number, of, id
end
`

// numberScript returns a job's sequence number and delay. A burst does not end during a run, so
// that all publishes until the end of that run give one later run.
var numberScript = state.NewScript(record + `
local wait, maxWait = ...
wait, maxWait = tonumber(wait), tonumber(maxWait)
if maxWait > 0 and inBurst() then
  local left = first + maxWait - now()
  if left > 0 or running() then
    wait = math.min(wait, math.max(left, 0))
  else
    if older == 0 then older = newer end
    newer = latest
  end
end
issued, due = math.max(now(), issued + 1, latest + 1), math.max(due, now() + wait)
save()
return {string.format('%.0f', issued), string.format('%.0f', wait)}`)

var confirmScript = state.NewScript(record + `
local number, of, id = ...
confirm(tonumber(number), tonumber(of), id)
save()
return ''`)

// The replies of admitScript for a job that must not run. Any other reply is the number that the
// run counts as: that of the latest copy of its publish.
const (
	supersededPrefix = "S" // followed by the id of the latest job
	repeatedReply    = "R"
)

// admitScript also confirms the job, since its delivery shows that the broker has it.
var admitScript = state.NewScript(record + `
local number, of, id = ...
number, of = tonumber(number), tonumber(of)
if number == 0 then return '0' end
confirm(number, of, id)
save()
local isCopy = of ~= 0 and of == publish
if isCopy and succeeded == latest then return '` + repeatedReply + `' end
if isCopy then number = latest end
-- A republished job has lost its publishId, and may have the number of an earlier copy.
local mayBeCopy = of == 0 and publish ~= 0 and id == latestID
if mayBeCopy or number == latest or number == older or number == newer then return string.format('%.0f', number) end
return '` + supersededPrefix + `' .. latestID`)

// finishScript records that a handler was called.
var finishScript = state.NewScript(record + `
local number, success = ...
number = tonumber(number)
if success == '1' then succeeded = math.max(succeeded, number) end
ran = math.max(ran, number)
if older <= ran then older = 0 end
if newer <= ran then newer = 0 end
save()
return ''`)
