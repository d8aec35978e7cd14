-- Decides whether delivered jobs may run, and gives those that may the lease of their step. It
-- replies only about the others.
--
-- After the process, each delivery has five arguments: run, index, revision, its owner name, and
-- "replayed", "redelivered" or "".
-- @include rescan
local process = ...
local deliveries, WIDTH = {select(2, ...)}, 5

-- revive makes a replayed job the current one of its failed step.
local function revive(w, s, rev)
  setRevision(w, s, rev)
  setState(w, s, 'Q')
  s.phase, s.replayed = '-', true
  if w.sweep == 0 or w.resume == 0 or w.cause == s.index or isCleanup(s) then resume(w, RESUME) end
end

-- mayRevive leaves a failure to its fallback, which may be running already.
local function mayRevive(w, s) return FAILED[s.state] and w.stop == 0 and not isSignal(s) and fallbackOf(w, s) == '' end

-- isCleaningUp reports whether a cleanup step still runs that had started when the workflow was resumed.
local function isCleaningUp(w)
  for index in w.cleaning:gmatch('%d+') do
    local cleanup = load(w, tonumber(index))
    if RUNNING[cleanup.state] and (ownerOf(w, cleanup) or not leaseOf(w, cleanup)) then return true end
  end
  return false
end

-- isOwnedByAnother lets the first delivery of a step overtake its early admission on another host.
local function isOwnedByAnother(w, s, rev, owner, kind)
  if s.state == 'Q' and s.rev == 1 then return false end -- it has never had a lease that still holds
  if s.state == 'A' and rev == s.rev and kind == '' and process == s.process and not wasCleaning(w, s) then return false end
  local current = ownerOf(w, s)
  return current and current ~= owner
end

local function refusal(w, s, rev, owner, kind)
  if s.state == 'S' then return 'succeeded' end
  if s.state == 'D' and rev == s.rev then return 'dead', fieldOf(w, s, 'o') end
  if FAILED[s.state] then return w.stop > 0 and 'stopped' or fallbackOf(w, s) ~= '' and 'handled' or 'ended' end
  if not ACTIVE[s.state] then return 'superseded' end
  -- Even an older job waits, because the running one may succeed and make it a duplicate.
  if isOwnedByAnother(w, s, rev, owner, kind) then return 'owned' end
  if rev < s.rev then return 'superseded' end
  if stops(w, s) then
    finish(w, s, 'C')
    return 'stopped'
  end
  if wasCleaning(w, s) then -- it has not started, or its worker has crashed
    requeue(w, s, 'B')
    return 'resuming'
  end
  if w.resume > 0 and w.sweep > 0 and (rev > 1 or isCleanup(s)) or rev > 1 and isCleaningUp(w) then return 'resuming' end
  if rev ~= s.rev then setRevision(w, s, rev) end
  if w.stalled == s.process then setStalled(w, '') end
  setState(w, s, 'R')
  setOwner(w, s, owner)
end

fetchArguments(deliveries, WIDTH)

-- Replays come first, so that their rescan has ended by the time of the decisions, unless it is long.
for at = 1, #deliveries, WIDTH do
  if deliveries[at + 4] == 'replayed' then
    local run, index, rev = unpack(deliveries, at, at + 2)
    local w = open(run)
    local s = w and load(w, tonumber(index))
    if s and mayRevive(w, s) and tonumber(rev) ~= s.rev then revive(w, s, tonumber(rev)) end
  end
end
advanceAll()

for at = 1, #deliveries, WIDTH do
  local run, index, rev, owner, kind = unpack(deliveries, at, at + WIDTH - 1)
  local w = open(run)
  local s = w and load(w, tonumber(index))
  local why, detail
  if s then
    s.replayed = nil
    why, detail = refusal(w, s, tonumber(rev), owner, kind)
  else
    local set = withdrawnOf(process)
    why = set and redis.call('ZSCORE', set, run .. ' ' .. index .. ' ' .. rev) and 'stopped' or 'missing'
  end
  if why then reply('refused', why, decimal((at - 1) / WIDTH), detail) end
end
advanceAll()
return save()
