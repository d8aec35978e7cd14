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
//	succeeded  the last publish that succeeded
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

// The replies of admitScript for a job that must not run.
const (
	supersededPrefix = "S" // followed by the id of the latest job
	repeatedReply    = "R"
)

// admitScript also confirms the job, since its delivery shows that the broker has it.
var admitScript = state.NewScript(record + `
local number, of, id = ...
number, of = tonumber(number), tonumber(of)
if number == 0 then return '' end
if of ~= 0 and of == succeeded then return '` + repeatedReply + `' end
confirm(number, of, id)
save()
if number == latest or number == older or number == newer then return '' end
-- An earlier copy of the latest publish. A republished copy has lost its publishId.
if publish ~= 0 and id == latestID and (of == publish or of == 0) then return '' end
return '` + supersededPrefix + `' .. latestID`)

// finishScript records that a handler was called.
var finishScript = state.NewScript(record + `
local number, of, _, success = ...
number, of = tonumber(number), tonumber(of)
if of ~= 0 and of == publish then number = math.max(number, latest) end
if success == '1' then succeeded = of end
ran = math.max(ran, number)
if older <= ran then older = 0 end
if newer <= ran then newer = 0 end
save()
return ''`)
