-- Derives the transitions of a workflow from the states of its steps.
--
-- A step that waits is in the waiter list of its first incomplete need, and has a cursor into its
-- needs. So each edge is read about once, and nothing is counted. Steps with something to do are on
-- the workflow's work stack, which any later call can continue.
-- @include records

local function isQueued(s) return s.state == State.RELEASED or s.state == State.RETURNED end
local function isRunning(s) return s.state == State.RUNNING or s.state == State.ADMITTED end
local function isActive(s) return isRunning(s) or isQueued(s) end
local function hasFailed(s) return s.state == State.DEAD or s.state == State.FAILED or s.state == State.CANCELLED end

-- isFinal reports whether a step is complete in a way that no retry changes.
local function isFinal(s) return s.phase == Phase.COMPLETE or s.phase == Phase.HANDLED end

local function countQueued(w) return w[State.RELEASED] + w[State.RETURNED] end
local function countRunning(w) return w[State.ADMITTED] + w[State.RUNNING] end
local function countFailed(w) return w[State.DEAD] + w[State.FAILED] + w[State.CANCELLED] end

-- RANKS orders the outcomes. The last one that any need has counts.
local RANKS = Outcome.FINE .. Outcome.UNNEEDED .. Outcome.HANDLED .. Outcome.SUCCEEDED .. Outcome.FAILURE

local LISTENING = -1 -- the cursor of a first step that waits, and is not on the work stack

local early -- the process and the owner for an early admission, until a step has got it

local function setState(w, s, state)
  w[s.state] = w[s.state] - 1
  w[state] = w[state] + 1
  s.state = state
  touch(w, s)
end

-- setRevision makes the job with this revision the only one that may run.
local function setRevision(w, s, rev)
  if s.rev > 0 then later('ZREM', unpublishedOf(s.process), entryOf(w, s)) end
  s.rev = rev
  touch(w, s)
end

local function push(w, s)
  s.link = w.work
  w.work = s.index
  touch(w, s)
end

-- setStalled names the process that a workflow waits for in vain, or none with ''.
local function setStalled(w, process)
  if process == w.stalled then return end
  w.stalled = process
  if process == '' then
    later('ZREM', key .. ':list:stalled', w.run)
  else
    later('ZADD', key .. ':list:stalled', setting(w, 'created'), w.run)
  end
end

local function setWorkflowState(w, state, timer)
  later('ZREM', key .. ':list:' .. (w.state == 'submitting' and 'running' or w.state), w.run)
  later('ZADD', key .. ':timers', decimal(timer), w.run)
  later('ZADD', key .. ':list:' .. state, setting(w, 'created'), w.run)
  w.state = state
  w.listed = math.min(w.listed, Listed.AWAITING)
end

local function endWorkflow(w, succeeded)
  local state = 'failed'
  if succeeded then
    state = 'succeeded'
  elseif setting(w, 'stopped') == 'cancel' then
    state = 'cancelled'
  end
  setWorkflowState(w, state, now() + setting(w, 'retention'))
  setStalled(w, '')
  put(w, 'finished', decimal(now()))
  later('HINCRBY', key .. ':totals', state, 1)
  reply('ended', setting(w, 'id'), state)
end

-- mayFallBack is false after a cancellation, with which an operator has stopped the work. A step does not know
-- how its added steps have failed, so there any cancelled step counts. The workflow fails then in any case.
local function mayFallBack(w, s, hasAddedFailure)
  if w.stop ~= Stop.NONE or s.state == State.CANCELLED then return false end
  if hasAddedFailure and w[State.CANCELLED] > 0 and w.failedStep > 0 then return false end
  return fallbackOf(w, s) == 'own'
end

local function completePhase(w, s, hasAddedFailure)
  if s.state == State.SKIPPED then return Phase.FAILED end
  if not hasAddedFailure and not hasFailed(s) then return Phase.COMPLETE end
  if mayFallBack(w, s, hasAddedFailure) then return Phase.HANDLED end
  return Phase.FAILED
end

local function wakeListeners(w, s)
  for index in fieldOf(w, s, Field.LISTENERS):gmatch('%d+') do
    local listener = load(w, tonumber(index))
    budget = budget - 0.5
    if listener.at == LISTENING then
      listener.at = 0
      push(w, listener)
    end
  end
end

-- complete lets the dependants of a step go on. The step and all that it added have ended.
local function complete(w, s, hasAddedFailure)
  s.phase = completePhase(w, s, hasAddedFailure)
  touch(w, s)
  wakeListeners(w, s)
  if s.index == 0 then
    endWorkflow(w, s.phase == Phase.COMPLETE)
  elseif s.waiters ~= NONE then
    push(w, s)
  end
end

-- conclude follows the end of a step's own job.
local function conclude(w, s)
  if not s.hasAdded then return complete(w, s, false) end
  s.phase = Phase.STARTING
  s.position = 1
  s.at = 0
  push(w, s)
end

-- noteFailure makes the first failure that no fallback handles the cause of the workflow's failure.
local function noteFailure(w, s)
  if w.failedStep > 0 or not hasFailed(s) then return end
  if s.state == State.CANCELLED or fallbackOf(w, s) == '' then w.failedStep = s.index end
end

local function finish(w, s, state)
  setState(w, s, state)
  noteFailure(w, s)
  if w.rescanStep == 0 then conclude(w, s) end -- otherwise its parent finds it after the rescan
end

-- stops reports whether a cancellation or timeout of the workflow covers a step.
local function stops(w, s)
  if w.stop == Stop.QUEUED then return not cleansUp(s) end
  return w.stop == Stop.ALL
end

-- isCleanup reports whether a step was released after a failure among its needs.
local function isCleanup(s) return cleansUp(s) and s.seen == Outcome.FAILURE end

-- @include waits

-- each calls visit for the indexes in ranges, from the cursor of s. It returns false if visit does,
-- or if the budget is used up.
local function each(w, s, ranges, visit)
  touch(w, s)
  local ahead = 0 -- the read-ahead starts small and grows, because a visit may stop at any step
  while s.position <= #ranges do
    local _, after, first, last = ranges:find('(%d+)%-(%d+),', s.position)
    for index = math.max(s.at, first + 0), last + 0 do
      s.at = index
      if budget <= 0 then
        push(w, s)
        return false
      end
      if w.texts[index] == nil then
        fetchRange(w, index, math.min(index + ahead, last + 0))
        ahead = math.min(2 * ahead + 1, 63)
      end
      budget = budget - 0.5
      if not visit(w, s, index) then return false end
    end
    s.position = after + 1
    budget = budget - 0.5
  end
  return true
end

local function see(s, outcome)
  if RANKS:find(outcome, 1, true) > RANKS:find(s.seen, 1, true) then s.seen = outcome end
end

local function outcomeOfParent(parent)
  if parent.state == State.SUCCEEDED then return Outcome.FINE end
  if parent.state == State.UNNEEDED then return Outcome.UNNEEDED end
  return Outcome.FAILURE
end

-- outcomeOf returns nil for a step that is not complete.
local function outcomeOf(need)
  if need.phase == Phase.FAILED then return Outcome.FAILURE end
  if need.phase == Phase.HANDLED then return Outcome.HANDLED end
  if need.phase ~= Phase.COMPLETE then return nil end
  if need.state == State.UNNEEDED then return Outcome.UNNEEDED end
  return Outcome.FINE
end

-- await notes the outcome of a complete need. Otherwise it makes the step wait for it, and returns false.
local function await(w, s, index)
  local outcome = outcomeOf(peek(w, index))
  if not outcome then
    local need = load(w, index)
    s.link = need.waiters
    need.waiters = s.index
    touch(w, need)
    return false
  end
  if outcome ~= Outcome.FINE then
    see(s, outcome)
  elseif s.when == When.ANY then
    see(s, Outcome.SUCCEEDED)
  end
  return true
end

-- joins returns the rules of any and first. They have a function of their own, because Lua allows each only 200 locals.
local joinRules
local function joins()
  if joinRules then return joinRules end
-- @include joins
  joinRules = {awaitFirst = awaitFirst, resolveAny = resolveAny, indexDependants = indexDependants}
  return joinRules
end

-- awaitNeeds reports whether a step has waited long enough for its needs.
local function awaitNeeds(w, s)
  if not s.hasNeeds then return true end
  if s.when == When.FIRST then return joins().awaitFirst(w, s) end
  return each(w, s, fieldOf(w, s, Field.NEEDS), await)
end

-- A replay adds 1 to a revision, so a later release takes the time to be above all replays.
local function laterRevision(s) return math.max(math.floor(now() / 1000), s.rev + 1) end

-- start gives a step whose needs are complete a new job.
local function start(w, s)
  -- Only a job with a later revision waits for a cleanup step that was running when the workflow was resumed.
  local isFirstJob = s.rev == 0 and w.cleaning == ''
  setRevision(w, s, isFirstJob and 1 or laterRevision(s))
  local isDue = release(w, s)
  if early and isDue and early.process == s.process and s.rev == 1 then
    setState(w, s, State.ADMITTED)
    setOwner(w, s, early.owner)
    reply('early')
    early = nil
  else
    setState(w, s, State.RELEASED)
  end
end

-- isNeeded reports whether the outcomes of its needs meet the condition of a step.
local function isNeeded(s)
  if s.when == When.ALWAYS then return true end
  if s.when == When.FAILED then return s.seen == Outcome.FAILURE or s.seen == Outcome.HANDLED end
  if s.when == When.FALLBACK then return s.seen == Outcome.HANDLED end
  return s.seen == Outcome.FINE or s.seen == Outcome.SUCCEEDED
end

-- evaluate releases or skips a waiting step, if its needs are complete.
local function evaluate(w, s)
  if not awaitNeeds(w, s) then return end
  if s.when == When.ANY and s.seen == Outcome.SUCCEEDED then joins().resolveAny(w, s) end
  if isSkipRequested(w, s) then
    finish(w, s, State.UNNEEDED)
  elseif s.seen == Outcome.FAILURE and not cleansUp(s) then
    finish(w, s, State.SKIPPED)
  elseif not isNeeded(s) then
    finish(w, s, State.UNNEEDED)
  elseif stops(w, s) then
    finish(w, s, State.CANCELLED)
  elseif isSignal(s) then
    beginWait(w, s)
  elseif s.replayed then -- the caller holds its job
    setState(w, s, State.RELEASED)
  else
    start(w, s)
  end
end

-- isRace reports whether a step on the work stack is a first step with a winner.
local function isRace(s) return s.when == When.FIRST and s.state == State.WAITING and s.seen == Outcome.SUCCEEDED end

-- decideNextRace takes the lowest step from a list of races. tablestore/races.go says why races wait for all other work.
local function decideNextRace(w, races)
  if not joins().indexDependants(w) then return end
  local lowest = 1
  for i, s in ipairs(races) do
    if s.index < races[lowest].index then lowest = i end
  end
  w.deciding = table.remove(races, lowest)
  w.deciding.seen = Outcome.FINE
  evaluate(w, w.deciding)
  w.deciding = nil
end

-- activate is for a step whose parent has ended.
local function activate(w, parent, index)
  local s = load(w, index)
  budget = budget - 1
  if s.state == State.WAITING then
    local seen = outcomeOfParent(parent)
    if s.seen ~= seen then s.seen = seen end
    evaluate(w, s)
  elseif s.phase == Phase.OPEN and not isActive(s) and s.state ~= State.AWAITING then
    conclude(w, s)
  end
  return true
end

-- work does what a step is on the work stack for, which its phase tells.
local function work(w, s)
  if s.phase == Phase.OPEN then
    evaluate(w, s)
  elseif s.phase == Phase.STARTING then
    if not each(w, s, fieldOf(w, s, Field.ADDED), activate) then return end
    s.phase = Phase.AWAITING
    s.seen = Outcome.FINE
    s.position = 1
    s.at = 0
    push(w, s)
  elseif s.phase == Phase.AWAITING then
    if each(w, s, fieldOf(w, s, Field.ADDED), await) then complete(w, s, s.seen == Outcome.FAILURE) end
  else -- moving all waiters to the stack first restores their order
    local waiter = load(w, s.waiters)
    s.waiters = waiter.link
    push(w, waiter)
    if s.waiters ~= NONE then push(w, s) else touch(w, s) end
  end
end
