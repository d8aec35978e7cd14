-- Adds steps to a parent. A submission is stored under a new run, in as many calls as it needs,
-- and gets its id only with the last. One that is abandoned is deleted by its timer. The call
-- declares the unpublished sets of all steps, so this script may write before save.
--
-- After the named arguments, each step has six: name, plan, job, the needs that are stored, the
-- needs in this call, and whether a fallback needs it.
-- @include rescan
local run, parentIndex, maxSteps, id, info, timeout, retention, submitted, isLast = ...
local steps, WIDTH = {select(10, ...)}, 6
local submitting, count = parentIndex == '0', #steps / WIDTH

-- newRecord returns the record of a step without any history. traits has its condition and its process.
local function newRecord(state, hasNeeds, traits)
  return format({state = state, phase = Phase.OPEN, seen = Outcome.FINE, rev = 0, waiters = NONE, link = NONE, position = 1, at = 0,
    traits = (hasNeeds and '1' or '0') .. traits})
end

if submitting then
  local stored = redis.call('HGET', key .. ':ids', id)
  if stored == run then return {} end -- a resent call
  if stored and open(stored) then return {'refused', 'exists', '', ''} end
  if lacksKeys() then return {} end
  if submitted == '0' and redis.call('HLEN', key .. ':run:' .. run) == 0 then
    redis.call('SET', key, '1') -- a full server refuses this
    write('HSET', key .. ':run:' .. run, 'version', decimal(VERSION), 'state', 'submitting', 'work', decimal(NONE),
      Field.RECORD .. '0', newRecord(State.SUCCEEDED, false, When.SUCCEEDED),
      'id', id, 'info', info, 'timeout', timeout, 'retention', retention)
  end
end
local w = open(run)
if not w then return {'refused', 'missing', '', ''} end
if submitting and w.size > tonumber(submitted) then return {'base', submitted, '', ''} end -- a resent call
if submitting and w.size < tonumber(submitted) then return {'refused', 'missing', '', ''} end -- the store has lost a part

local parent, base = load(w, tonumber(parentIndex)), w.size
-- A parent that is back at the broker may still be running as a second copy.
if not submitting and not isRunning(parent) and parent.state ~= State.RETURNED then return {'refused', 'not running', '', ''} end
if base + count > tonumber(maxSteps) then return {'refused', 'too many', '', ''} end

local names = {}
for i = 1, count do names[i] = NAME_PREFIX .. steps[WIDTH * (i - 1) + 1] end
if not submitting then -- this call may be resent, or another delivery of the parent may be adding them too
  for _, taken in ipairs(redis.call('HMGET', w.hash, unpack(names))) do
    if taken then return {'refused', 'name taken', '', ''} end
  end
end

local inherited = fallbackOf(w, parent) ~= '' and 'inherited'
w.version = VERSION

local withNeeds, withoutNeeds = newRecord(State.WAITING, true, ''), newRecord(State.WAITING, false, '')
local function shifted(position) return decimal(base + position) end
for i = 1, count do
  local index = decimal(base + i)
  local plan, job, storedNeeds, newNeeds, hasFallback = unpack(steps, WIDTH * (i - 1) + 2, WIDTH * i)
  local needs = newNeeds == '' and storedNeeds or storedNeeds .. newNeeds:gsub('%d+', shifted)
  put(w, names[i], index)
  put(w, Field.PLAN .. index, plan)
  put(w, Field.JOB .. index, job)
  if hasFallback ~= '' or inherited then put(w, Field.FALLBACK .. index, hasFallback ~= '' and 'own' or inherited) end
  if needs ~= '' then put(w, Field.NEEDS .. index, needs) end
  put(w, Field.RECORD .. index, (needs == '' and withoutNeeds or withNeeds) .. plan:match('^.\t[^\t]*'))
end
if count > 0 then
  local ranges, tail = parent.hasAdded and fieldOf(w, parent, Field.ADDED) or '', '-' .. base .. ','
  local first = ranges:sub(-#tail) == tail and ranges:sub(1, -#tail - 1) or ranges .. (base + 1)
  setField(w, parent, Field.ADDED, first .. '-' .. (base + count) .. ',')
  w.size = base + count
  w[State.WAITING] = w[State.WAITING] + count
  parent.hasAdded = true
  touch(w, parent)
end
reply('base', decimal(base))
if not submitting then return save() end
if isLast == '' then
  later('ZADD', key .. ':timers', decimal(now() + 4 * LEASE), run)
  return save()
end

-- The creation time orders the lists and is their cursor, so it must be unique.
local created = decimal(math.max(now(), (redis.call('HGET', key .. ':totals', 'latest') or 0) + 1))
write('HSET', key .. ':totals', 'latest', created)
write('HSET', key .. ':ids', id, run)
write('ZADD', key .. ':list:', created, run)
setSetting(w, 'created', created)
callAll('HSET', w.hash, w.writes) -- the work below reads them
w.writes = {}
w.written = 0
setWorkflowState(w, 'running', now() + timeout)
conclude(w, parent)
advanceAll()
return save()
