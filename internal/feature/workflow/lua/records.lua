-- Reads and writes the records of workflows. docs/internals/workflows.md describes the format.
-- A script loads each record once, changes it in memory, and writes all changes in save.

local LEASE = 15e6 -- microseconds for a publish, or for the next part of a workflow's work
local NONE = -1 -- ends a list of steps

-- The numeric fields of a workflow. The single letters count the steps in each state, for display.
local NUMBERS = {'version', 'size', 'stop', 'work', 'sweep', 'retry', 'leased', 'cause',
  'W', 'Q', 'B', 'R', 'S', 'D', 'F', 'C', 'K', 'U'}

local budget = 1000 -- work that this call may still do, in steps
local opened, workflows, leases, replies = {}, {}, {}, {}

local function decimal(n) return string.format('%.0f', n) end

local function reply(kind, a, b, c)
  local n = #replies
  replies[n + 1], replies[n + 2], replies[n + 3], replies[n + 4] = kind, a, b or '', c or ''
end

-- callAll sends a command with a long list of arguments, in parts.
local function callAll(command, target, list)
  for first = 1, #list, 2000 do
    write(command, target, unpack(list, first, math.min(first + 1999, #list)))
  end
end

local function put(w, field, value)
  local n = #w.writes
  w.writes[n + 1], w.writes[n + 2] = field, value
end

-- openAny returns a workflow in any state, or false.
local function openAny(run)
  local w = workflows[run]
  if w ~= nil then return w end
  local hash = key .. ':run:' .. run
  local stored = redis.call('HMGET', hash, 'state', unpack(NUMBERS))
  w = stored[1] and {run = run, hash = hash, state = stored[1], stored = stored, steps = {}, changed = {}, writes = {}, deletes = {}}
  workflows[run] = w
  if not w then return false end
  for i, name in ipairs(NUMBERS) do w[name] = tonumber(stored[i + 1] or 0) end
  if w.version ~= 1 then error('workflow data has format version ' .. w.version .. ', but this release reads version 1') end
  opened[#opened + 1] = w
  return w
end

local function open(run)
  local w = openAny(run)
  return w and w.state ~= 'deleting' and w
end

-- load returns a step, or nil. Step 0 stands for the submission, which adds the first steps.
local function load(w, index)
  local s = w.steps[index]
  if s then return s end
  local field = 's' .. index
  local text = redis.call('HGET', w.hash, field)
  if not text then return nil end
  local state, phase, seen, adds, rev, waiters, link, position, at = text:match('^(.)(.)(.)(.) (%S+) (%S+) (%S+) (%S+) (%S+)')
  s = {index = index, field = field, state = state, phase = phase, seen = seen, adds = adds, rev = tonumber(rev),
    waiters = tonumber(waiters), link = tonumber(link), position = tonumber(position), at = tonumber(at)}
  w.steps[index] = s
  return s
end

local function touch(w, s)
  if not s.touched then s.touched, w.changed[#w.changed + 1] = true, s end
end

-- plan adds the parts of a step that never change.
local function plan(w, s)
  if not s.plan then
    local stored = redis.call('HMGET', w.hash, 'p' .. s.index, 'e' .. s.index)
    s.plan, s.needs = stored[1], stored[2] or ''
    s.when, s.process = s.plan:match('^(.)\t([^\t]*)')
    budget = budget - #s.needs / 1000
  end
  return s
end

local function nameOf(stepPlan) return stepPlan:match('^.\t[^\t]*\t([^\t]*)') end

local function outboxOf(process) return key .. ':outbox:' .. process end

local function entryOf(w, s) return string.format('%s %d %d', w.run, s.index, s.rev) end

-- lease hands a step to the caller, who must publish it and confirm that.
local function lease(w, s)
  local entry, job = entryOf(w, s), redis.call('HGET', w.hash, 'j' .. s.index)
  local list = leases[plan(w, s).process] or {expiry = decimal(now() + LEASE)}
  leases[s.process] = list
  list[#list + 1] = list.expiry
  list[#list + 1] = entry
  budget = budget - #job / 2000
  reply('step', entry, s.process, job)
end

local function save()
  for process, list in pairs(leases) do callAll('ZADD', outboxOf(process), list) end
  for _, w in ipairs(opened) do
    for _, s in ipairs(w.changed) do
      put(w, s.field, string.format('%s%s%s%s %d %d %d %d %d',
        s.state, s.phase, s.seen, s.adds, s.rev, s.waiters, s.link, s.position, s.at))
    end
    for i, name in ipairs(NUMBERS) do
      if w[name] ~= tonumber(w.stored[i + 1] or 0) then put(w, name, decimal(w[name])) end
    end
    if w.state ~= w.stored[1] then put(w, 'state', w.state) end
    if not w.deleted then
      callAll('HSET', w.hash, w.writes)
      callAll('HDEL', w.hash, w.deletes)
    end
  end
  return replies
end
