-- Records what has happened to jobs in a process. store.go describes the events. If earlyOwner is
-- set, one released step of that process is admitted early for it.
--
-- After the named arguments, each event has eight: run, index, revision (0 for any), owner, kind,
-- a detail, the attempt that has ended, and a result or a process. The detail of a success has the
-- indexes of the steps to skip. That of another event is "DELAY ATTEMPT KEEP" or "".
-- @include rescan
local process, earlyOwner = ...
local events, WIDTH = {select(3, ...)}, 8

local ENDINGS = {dead = State.DEAD, crashed = State.DEAD, failed = State.FAILED, cancelled = State.CANCELLED}

local function succeed(w, s, skipped, result)
  if skipped ~= '' then
    w.version = VERSION
    for index in skipped:gmatch('%d+') do
      setField(w, load(w, tonumber(index)), Field.SKIP, '1')
      budget = budget - 1
    end
  end
  -- An erasure finds a workflow by its jobs. Only a step that could clean up drops its own, so that no retry repeats it.
  if cleansUp(s) and not isCleanup(s) then remove(w, Field.JOB .. s.id) end
  remove(w, Field.LEASE .. s.id)
  finish(w, s, State.SUCCEEDED)
end

-- endLease ends the lease of a delivery, and reports whether another one runs the step instead.
local function endLease(w, s, owner, keep)
  local current = ownerOf(w, s)
  if leaseOf(w, s) == owner and not keep then setField(w, s, Field.LEASE, '') end
  return current and current ~= owner and s.state == State.RUNNING
end

local function applyEarlyReport(w, s, owner, kind)
  if s.state ~= State.ADMITTED or (leaseOf(w, s) or owner) ~= owner then return end
  if kind == 'started' then return setState(w, s, State.RUNNING) end
  setField(w, s, Field.LEASE, '')
  requeue(w, s, State.RELEASED)
end

local function applyEvent(w, s, rev, owner, kind, detail, ended, value)
  if kind == 'succeeded' and isActive(s) then -- the success of any copy counts
    if ended ~= '' then put(w, Field.ATTEMPT .. s.id, ended) end
    if value ~= '' then put(w, Field.RESULT .. s.id, value) end
    return succeed(w, s, detail, value)
  end
  if kind == 'started' or kind == 'unstarted' then return applyEarlyReport(w, s, owner, kind) end

  local delay, attempt, keep = detail:match('^(%d+) (%d+) (%a*)$')
  local overtaken = endLease(w, s, owner, keep == 'keep')
  if not isActive(s) or rev < s.rev then return end
  if kind == 'result' then return put(w, Field.RESULT .. s.id, value) end
  if overtaken and kind ~= 'replaced' and kind ~= 'crashed' then return end

  if rev > s.rev then setRevision(w, s, rev) end
  if ended ~= '' then setField(w, s, Field.ATTEMPT, ended) end
  if ENDINGS[kind] then return finish(w, s, ENDINGS[kind]) end
  if kind == 'deleted' then return resend(w, s) end
  if kind == 'moved' then setProcess(w, s, value) end
  if delay then setQueued(w, s, {due = now() + delay, attempt = tonumber(attempt), returnedBy = owner}) end
  if kind == 'returned' then requeue(w, s, State.RETURNED) end
end

if earlyOwner ~= '' then early = {process = process, owner = earlyOwner} end
fetchArguments(events, WIDTH)
for at = 1, #events, WIDTH do
  local run, index, rev, owner, kind, detail, ended, value = unpack(events, at, at + WIDTH - 1)
  local w = open(run)
  local s = w and load(w, tonumber(index))
  if kind == 'dropped' then
    later('ZREM', withdrawnOf(process), run .. ' ' .. index .. ' ' .. rev)
  elseif kind == 'timed out' and s and s.state == State.AWAITING then
    timeOut(w, s, value ~= '')
  elseif kind == 'timed out' then -- the wait has ended, or Redis has evicted its workflow
    later('ZREM', key .. ':signal_timers', run .. ' ' .. index)
  elseif s then
    applyEvent(w, s, rev == '0' and s.rev or tonumber(rev), owner, kind, detail, ended, value)
  elseif kind == 'succeeded' then
    reply('missing', run)
  end
end
advanceAll()
return save()
