-- Reads and writes the records of workflows. docs/internals/workflows.md describes the format.
-- A script loads each record once, changes it in memory, and writes all changes in save. It finds
-- out on the way which processes' keys it needs, so it must not write earlier.
-- @keys :ids :timers :work :totals :list: :list:running :list:succeeded :list:failed :list:cancelled :list:stalled
-- @keys :list:awaiting :signal_timers

local LEASE = 15e6 -- microseconds for a running step, a publish, or the next part of a workflow's work
local NONE = -1 -- ends a list of steps
-- A workflow gets the second format version with its first signal step, branch or skip. Releases that
-- would misread those refuse it.
local EXTENDED = 2
local AWAITING, PARKED = 1, 2 -- the values of the field listed above 0; see relist

-- The fields of a workflow that scripts change. The single letters count the steps in each state.
-- The field sweep is the next step that a rescan resets, or 0 without a rescan; see rescan.lua.
local NUMBERS = {'version', 'size', 'stop', 'work', 'sweep', 'retry', 'resume', 'leased', 'cause', 'listed',
  'W', 'Q', 'B', 'A', 'R', 'S', 'D', 'F', 'C', 'K', 'U', 'G'}
local TEXTS = {'state', 'stalled', 'cleaning'}

local budget = 1000 -- work that this call may still do, in steps
local opened, workflows, releases, commands, replies = {}, {}, {}, {}, {}

local function decimal(n) return string.format('%d', n) end

local function reply(kind, a, b, c)
  local n = #replies
  replies[n + 1], replies[n + 2], replies[n + 3], replies[n + 4] = kind, a or '', b or '', c or ''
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
  w.writes[n + 1], w.writes[n + 2], w.written = field, value, n + 2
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
    local n = stored[#TEXTS + i] and stored[#TEXTS + i] + 0 or 0
    w[NUMBERS[i]], stored[#TEXTS + i] = n, n
  end
  if w.version ~= 1 and w.version ~= EXTENDED then
    error('workflow data has format version ' .. w.version .. ', but this release reads versions 1 and 2')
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
  for i = 1, #ids do fields[i] = 's' .. ids[i] end
  local texts = redis.call('HMGET', w.hash, unpack(fields))
  for i = 1, #ids do
    local index = ids[i] + 0
    w.ids[index], w.texts[index] = ids[i], texts[i]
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
    byRun[run], ids[#ids + 1] = ids, index
  end
  for i = 1, #args, width do
    local ids, w = byRun[args[i]], open(args[i])
    if ids and w then fetch(w, ids) end
    byRun[args[i]] = nil
  end
end

-- parse reads a record. The steps of a fan-out mostly have the same text, so it is parsed once.
local parsed = {}
local function parse(text)
  local r = parsed[text]
  if r then return r end
  local state, phase, seen, adds, rev, waiters, link, position, at, traits =
    text:match('^(.)(.)(.)(.) (%S+) (%S+) (%S+) (%S+) (%S+) (.*)')
  r = {state = state, phase = phase, seen = seen, adds = adds, rev = rev + 0, waiters = waiters + 0, link = link + 0,
    position = position + 0, at = at + 0, traits = traits, when = traits:sub(2, 2), process = traits:sub(4),
    hasNeeds = traits:sub(1, 1) == '1'}
  r.__index, parsed[text] = r, r
  return r
end

-- peek returns a step that must not be changed, or nil.
local function peek(w, index)
  if w.texts[index] == nil then fetch(w, {decimal(index)}) end
  return w.steps[index] or w.texts[index] and parse(w.texts[index]) or nil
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

local function touch(w, s)
  if not s.touched then s.touched, w.changed[#w.changed + 1] = true, s end
end

-- fieldOf returns the field of a step that starts with a letter, or '' if it has none.
local function fieldOf(w, s, letter)
  if not s[letter] then
    s[letter] = redis.call('HGET', w.hash, letter .. s.id) or ''
    budget = budget - #s[letter] / 1000
  end
  return s[letter]
end

local function setField(w, s, letter, value)
  s[letter] = value
  if value == '' then remove(w, letter .. s.id) else put(w, letter .. s.id, value) end
end

-- fallbackOf returns 'own' if a fallback needs a step, 'inherited' if one needs a step that has added it, or ''.
local function fallbackOf(w, s) return w.version == EXTENDED and fieldOf(w, s, 'f') or '' end

-- unpublishedOf returns the key of the released steps of a process that no broker has confirmed.
local function unpublishedOf(process) return declared(key .. ':outbox:' .. process) end

local function withdrawnOf(process) return declared(key .. ':withdrawn:' .. process) end

local function entryOf(w, s) return w.run .. ' ' .. s.id .. (s.rev == 1 and ' 1' or ' ' .. decimal(s.rev)) end

-- leaseOf returns the owner and the expiry of a step's lease, or nil. An expiry that is too far
-- ahead comes from a clock that has gone back since.
local function leaseOf(w, s)
  local owner, expiry = fieldOf(w, s, 'l'):match('^(%S+) (%d+)')
  return owner, owner and (expiry - now() <= 2 * LEASE and expiry + 0 or 0)
end

-- ownerOf returns the delivery whose lease of a step has not expired, or nil.
local function ownerOf(w, s)
  local owner, expiry = leaseOf(w, s)
  return owner and expiry > now() and owner or nil
end

local leaseEnd
local function setOwner(w, s, owner)
  leaseEnd = leaseEnd or decimal(now() + LEASE)
  put(w, 'l' .. s.id, owner .. ' ' .. leaseEnd)
  s.l = w.writes[w.written]
end

-- queuedOf returns what is known about the job of a step's current revision at the broker, or nil.
local function queuedOf(w, s)
  local rev, due, resends, attempt, returnedBy = fieldOf(w, s, 'd'):match('^(%d+) (%d+) (%d+) (%d+) (%S*)')
  return rev and rev + 0 == s.rev and {due = due + 0, resends = resends + 0, attempt = attempt + 0, returnedBy = returnedBy} or nil
end

local function setQueued(w, s, queued)
  local text = string.format('%d %d %d %d ', s.rev, queued.due, queued.resends or 0, queued.attempt or 0)
  setField(w, s, 'd', text .. (queued.returnedBy or ''))
end

-- delayOf returns the delay of a step's first job, in microseconds.
local function delayOf(w, s) return tonumber(fieldOf(w, s, 'j'):match('^%d+') or 0) end

-- cleansUp reports whether a step runs after a failure that nothing handles, or after a cancellation.
local function cleansUp(s) return s.when == 'a' or s.when == 'f' end

-- release hands a step to the caller, who must publish it and confirm that.
local function release(w, s)
  local entry, job = entryOf(w, s), redis.call('HGET', w.hash, 'j' .. s.id)
  local list = releases[s.process] or {key = unpublishedOf(s.process), expiry = decimal(now() + LEASE)}
  local n = #list
  releases[s.process], list[n + 1], list[n + 2] = list, list.expiry, entry
  budget = budget - #job / 2000
  reply('step', entry, s.process, job)
  if cleansUp(s) then reply('conditional') end
end

local function format(s)
  local numbers = ' 1 -1 -1 1 0 ' -- formatting numbers is slow, and these are the usual ones
  if s.rev ~= 1 or s.waiters ~= NONE or s.link ~= NONE or s.position ~= 1 or s.at ~= 0 then
    numbers = string.format(' %d %d %d %d %d ', s.rev, s.waiters, s.link, s.position, s.at)
  end
  return s.state .. s.phase .. s.seen .. s.adds .. numbers .. s.traits
end

local function save()
  if lacksKeys() then return {} end
  for _, command in ipairs(commands) do write(unpack(command)) end
  for _, list in pairs(releases) do callAll('ZADD', list.key, list) end
  for _, w in ipairs(opened) do
    for _, s in ipairs(w.changed) do put(w, 's' .. s.id, format(s)) end
    for i = 1, #TEXTS do
      if w[TEXTS[i]] ~= w.stored[i] then put(w, TEXTS[i], w[TEXTS[i]]) end
    end
    for i = 1, #NUMBERS do
      if w[NUMBERS[i]] ~= w.stored[#TEXTS + i] then put(w, NUMBERS[i], decimal(w[NUMBERS[i]])) end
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
