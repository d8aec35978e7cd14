-- Reads and writes the records of workflows. docs/internals/workflows.md describes the format.
-- In all scripts, w is a workflow and s is one of its steps.
--
-- A script loads each record once, changes it in memory, and writes all changes in save. It finds
-- out on the way which processes' keys it needs, so it must not write earlier.
-- @keys :ids :timers :work :totals :list: :list:running :list:succeeded :list:failed :list:cancelled :list:stalled
-- @keys :list:awaiting :signal_timers
-- @include codes

local LEASE = 15e6 -- microseconds for a running step, a publish, or the next part of a workflow's work
local NONE = -1 -- ends a list of steps

-- These are the fields of a workflow that scripts change. ALIASES has the names that some get in memory.
-- rescanStep is the next step that a rescan resets, or 0 without a rescan.
local NUMBERS = {'version', 'size', 'stop', 'work', 'sweep', 'retry', 'resume', 'leased', 'cause', 'listed',
  State.WAITING, State.RELEASED, State.RETURNED, State.ADMITTED, State.RUNNING, State.SUCCEEDED,
  State.DEAD, State.FAILED, State.CANCELLED, State.SKIPPED, State.UNNEEDED, State.AWAITING}
local ALIASES = {sweep = 'rescanStep', retry = 'retrying', cause = 'failedStep'}
local TEXTS = {'state', 'stalled', 'cleaning'}

local budget = 1000 -- work that this call may still do, in steps
local opened, workflows, releases, commands, replies = {}, {}, {}, {}, {}

local function decimal(n) return string.format('%d', n) end

local function reply(kind, a, b, c)
  local n = #replies
  replies[n + 1] = kind
  replies[n + 2] = a or ''
  replies[n + 3] = b or ''
  replies[n + 4] = c or ''
end

-- later queues a command for save.
local function later(...) commands[#commands + 1] = {...} end

-- callAll sends a command with a long list of arguments, in parts.
local function callAll(command, target, list)
  for first = 1, #list, 2000 do
    write(command, target, unpack(list, first, math.min(first + 1999, #list)))
  end
end

local function put(w, field, value)
  local n = w.written
  w.writes[n + 1] = field
  w.writes[n + 2] = value
  w.written = n + 2
end

local function remove(w, field) w.deletes[#w.deletes + 1] = field end

-- setting returns a rarely used field of a workflow, and setSetting changes it.
local function setting(w, field)
  w.settings = w.settings or {}
  w.settings[field] = w.settings[field] or redis.call('HGET', w.hash, field) or ''
  return w.settings[field]
end

local function setSetting(w, field, value)
  w.settings = w.settings or {}
  w.settings[field] = value
  put(w, field, value)
end

-- openAny returns a workflow in any state, or false.
local function openAny(run)
  local w = workflows[run]
  if w ~= nil then return w end
  local hash = declared(key .. ':run:' .. run)
  local stored = hash and redis.call('HMGET', hash, TEXTS[1], TEXTS[2], TEXTS[3], unpack(NUMBERS))
  w = stored and stored[1] and {run = run, hash = hash, stored = stored,
    ids = {}, texts = {}, steps = {}, changed = {}, writes = {}, written = 0, deletes = {}}
  workflows[run] = w
  if not w then return false end
  for i = 1, #TEXTS do
    stored[i] = stored[i] or ''
    w[TEXTS[i]] = stored[i]
  end
  for i = 1, #NUMBERS do
    local n = (stored[#TEXTS + i] or 0) + 0
    w[ALIASES[NUMBERS[i]] or NUMBERS[i]] = n
    stored[#TEXTS + i] = n
  end
  if w.version < 1 or w.version > VERSION then
    error('workflow data has format version ' .. w.version .. ', but this release reads versions 1 to 3')
  end
  opened[#opened + 1] = w
  return w
end

local function open(run)
  local w = openAny(run)
  return w and w.state ~= 'deleting' and w
end

-- fetch reads the records of steps in one command. ids has their indexes as text.
local function fetch(w, ids)
  local fields = {}
  for i = 1, #ids do fields[i] = Field.RECORD .. ids[i] end
  local texts = redis.call('HMGET', w.hash, unpack(fields))
  for i = 1, #ids do
    local index = ids[i] + 0
    w.ids[index] = ids[i]
    w.texts[index] = texts[i]
  end
end

local function fetchRange(w, first, last)
  local ids = {}
  for index = first, last do ids[index - first + 1] = decimal(index) end
  fetch(w, ids)
end

-- fetchArguments is fetch for a list of arguments, in groups that start with a run and an index.
local function fetchArguments(args, width)
  local byRun = {}
  for i = 1, #args, width do
    local run, index = args[i], args[i + 1]
    local ids = byRun[run] or {}
    byRun[run] = ids
    ids[#ids + 1] = index
  end
  for i = 1, #args, width do
    local ids, w = byRun[args[i]], open(args[i])
    if ids and w then fetch(w, ids) end
    byRun[args[i]] = nil
  end
end

-- parse reads a record. The steps of a fan-out mostly have the same text, so it is parsed once.
--
--   seen          the Outcome that counts among the needs so far
--   rev           the revision of the only job that may run, or 0 before the first
--   waiters       the first of the steps that wait for this one
--   link          the next step in the list of waiters, or on the work stack, that has this one
--   position, at  the cursor into its needs or added steps: an offset in their ranges, and an index
--   traits        the text that has hasNeeds, when and process
local parsed = {}
local function parse(text)
  local r = parsed[text]
  if r then return r end
  local state, phase, seen, adds, rev, waiters, link, position, at, traits =
    text:match('^(.)(.)(.)(.) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)')
  r = {state = state, phase = phase, seen = seen, hasAdded = adds == '1', rev = rev + 0, waiters = waiters + 0, link = link + 0,
    position = position + 0, at = at + 0, traits = traits, when = traits:sub(2, 2), process = traits:sub(4),
    hasNeeds = traits:sub(1, 1) == '1'}
  r.__index = r
  parsed[text] = r
  return r
end

-- peek returns a step that must not be changed, or nil.
local function peek(w, index)
  if w.texts[index] == nil then fetch(w, {decimal(index)}) end
  if not w.texts[index] then return nil end
  return w.steps[index] or parse(w.texts[index])
end

-- load returns a step, or nil. Step 0 stands for the submission, which adds the first steps.
local function load(w, index)
  local s = peek(w, index)
  if s and not s.index then
    s = setmetatable({index = index, id = w.ids[index], state = s.state, phase = s.phase, touched = false}, s)
    w.steps[index] = s
  end
  return s
end

-- hasIndex reports whether a list such as "3,7," has a step.
local function hasIndex(list, s) return (',' .. list):find(',' .. s.id .. ',', 1, true) ~= nil end

local function touch(w, s)
  if s.touched then return end
  s.touched = true
  w.changed[#w.changed + 1] = s
end

-- fieldOf returns a Field of a step, or '' if it has none.
local function fieldOf(w, s, field)
  if not s[field] then
    s[field] = redis.call('HGET', w.hash, field .. s.id) or ''
    budget = budget - #s[field] / 1000
  end
  return s[field]
end

local function setField(w, s, field, value)
  s[field] = value
  if value == '' then remove(w, field .. s.id) else put(w, field .. s.id, value) end
end

-- fallbackOf returns 'own' if a fallback needs a step, 'inherited' if one needs a step that has added it, or ''.
local function fallbackOf(w, s) return fieldOf(w, s, Field.FALLBACK) end

local function isSkipRequested(w, s) return fieldOf(w, s, Field.SKIP) ~= '' end

-- planOf returns the name of a step and the index of its parent.
local function planOf(w, s)
  local name, parent = fieldOf(w, s, Field.PLAN):match('^.\t[^\t]*\t([^\t]*)\t(%d+)')
  return {name = name, parent = tonumber(parent)}
end

-- unpublishedOf returns the key of the released steps of a process that no broker has confirmed.
local function unpublishedOf(process) return declared(key .. ':outbox:' .. process) end

local function withdrawnOf(process) return declared(key .. ':withdrawn:' .. process) end

local function entryOf(w, s) return w.run .. ' ' .. s.id .. (s.rev == 1 and ' 1' or ' ' .. decimal(s.rev)) end

-- leaseOf returns the owner and the expiry of a step's lease, or nil. An expiry that is too far
-- ahead comes from a clock that has gone back since.
local function leaseOf(w, s)
  local owner, expiry = fieldOf(w, s, Field.LEASE):match('^(%S+) (%d+)')
  if not owner then return nil end
  if expiry - now() > 2 * LEASE then return owner, 0 end
  return owner, expiry + 0
end

-- ownerOf returns the delivery whose lease of a step has not expired, or nil.
local function ownerOf(w, s)
  local owner, expiry = leaseOf(w, s)
  if owner and expiry > now() then return owner end
  return nil
end

local leaseEnd
local function setOwner(w, s, owner)
  leaseEnd = leaseEnd or decimal(now() + LEASE)
  setField(w, s, Field.LEASE, owner .. ' ' .. leaseEnd)
end

-- queuedOf returns what is known about the job of a step's current revision at the broker, or nil.
local function queuedOf(w, s)
  local rev, due, resends, attempt, returnedBy = fieldOf(w, s, Field.QUEUED):match('^(%d+) (%d+) (%d+) (%d+) (%S*)')
  if not rev or rev + 0 ~= s.rev then return nil end
  return {due = due + 0, resends = resends + 0, attempt = attempt + 0, returnedBy = returnedBy}
end

local function setQueued(w, s, queued)
  local text = string.format('%d %d %d %d ', s.rev, queued.due, queued.resends or 0, queued.attempt or 0)
  setField(w, s, Field.QUEUED, text .. (queued.returnedBy or ''))
end

-- delayOf returns the delay of a step's first job, in microseconds.
local function delayOf(w, s) return tonumber(fieldOf(w, s, Field.JOB):match('^%d+') or 0) end

-- cleansUp reports whether a step runs after a failure that nothing handles, or after a cancellation.
local function cleansUp(s) return s.when == When.ALWAYS or s.when == When.FAILED end

-- release hands a step to the caller, who must publish it and confirm that. It reports whether the job is due at once.
local function release(w, s)
  local entry, job = entryOf(w, s), redis.call('HGET', w.hash, Field.JOB .. s.id)
  local list = releases[s.process] or {key = unpublishedOf(s.process), expiry = decimal(now() + LEASE)}
  local n = #list
  releases[s.process] = list
  list[n + 1] = list.expiry
  list[n + 2] = entry
  budget = budget - #job / 2000
  reply('step', entry, s.process, job)
  if cleansUp(s) then reply('conditional') end
  return job:sub(1, 2) == '0 '
end

local WITHDRAWN_TIME = 30 * 86400e6 -- how long after its due time a withdrawn job is still recognized

local lastDue = {} -- the latest due time in each set of withdrawn jobs

-- withdraw records that the job of a step will not run, although the broker may still have it.
local function withdraw(w, s)
  local queued, set = queuedOf(w, s), withdrawnOf(s.process)
  local due = math.max(queued and queued.due or now() + delayOf(w, s), now())
  later('ZADD', set, decimal(due), entryOf(w, s))
  if set and due > (lastDue[set] or 0) then
    local last = redis.call('ZRANGE', set, -1, -1, 'WITHSCORES')[2]
    lastDue[set] = math.max(due, tonumber(last or 0))
    later('PEXPIRE', set, decimal((lastDue[set] + WITHDRAWN_TIME - now()) / 1000))
  end
  reply('withdrawn', entryOf(w, s))
  budget = budget - 2
end

local function format(s)
  local numbers = ' 1 -1 -1 1 0 ' -- formatting numbers is slow, and these are the usual ones
  if s.rev ~= 1 or s.waiters ~= NONE or s.link ~= NONE or s.position ~= 1 or s.at ~= 0 then
    numbers = string.format(' %d %d %d %d %d ', s.rev, s.waiters, s.link, s.position, s.at)
  end
  return s.state .. s.phase .. s.seen .. (s.hasAdded and '1' or '0') .. numbers .. s.traits
end

local function save()
  if lacksKeys() then return {} end
  for _, command in ipairs(commands) do write(unpack(command)) end
  for _, list in pairs(releases) do callAll('ZADD', list.key, list) end
  for _, w in ipairs(opened) do
    for _, s in ipairs(w.changed) do put(w, Field.RECORD .. s.id, format(s)) end
    for i = 1, #TEXTS do
      if w[TEXTS[i]] ~= w.stored[i] then put(w, TEXTS[i], w[TEXTS[i]]) end
    end
    for i = 1, #NUMBERS do
      local n = w[ALIASES[NUMBERS[i]] or NUMBERS[i]]
      if n ~= w.stored[#TEXTS + i] then put(w, NUMBERS[i], decimal(n)) end
    end
    if w.deleted then
      redis.call('DEL', w.hash)
    else
      callAll('HSET', w.hash, w.writes)
      callAll('HDEL', w.hash, w.deletes)
    end
  end
  return replies
end
