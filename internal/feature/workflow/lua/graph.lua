-- Derives the transitions of a workflow from the states of its steps.
--
-- A step that waits is in the waiter list of its first incomplete need, and has a cursor into its
-- needs. So each edge is read about once, and nothing is counted. Steps with something to do are on
-- the workflow's work stack, which any later call can continue.
-- @include records

local ACTIVE = {Q = true, B = true, A = true, R = true}
local RUNNING = {A = true, R = true}
local FAILED = {D = true, F = true, C = true}
local FINAL = {y = true, h = true} -- the phases that no retry changes

-- What a step has seen among its needs. The highest rank counts. Only the condition any notes a success.
local FINE, UNNEEDED, FAILURE, HANDLED, SUCCESS = '0', '1', '2', '3', '4'
local RANKS = FINE .. UNNEEDED .. HANDLED .. SUCCESS .. FAILURE
local FALLBACK, ANY = 'b', 'n' -- the conditions that do not have their first letter

local early -- the process and the owner for an early admission, until a step has got it

local function setState(w, s, state)
  w[s.state] = w[s.state] - 1
  w[state], s.state = w[state] + 1, state
  touch(w, s)
end

-- setRevision makes the job with this revision the only one that may run.
local function setRevision(w, s, rev)
  if s.rev > 0 then later('ZREM', unpublishedOf(s.process), entryOf(w, s)) end
  s.rev = rev
  touch(w, s)
end

local function push(w, s)
  s.link, w.work = w.work, s.index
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
  w.state, w.listed = state, math.min(w.listed, AWAITING)
end

local function endWorkflow(w, succeeded)
  local state = succeeded and 'succeeded' or setting(w, 'stopped') == 'cancel' and 'cancelled' or 'failed'
  setWorkflowState(w, state, now() + setting(w, 'retention'))
  setStalled(w, '')
  put(w, 'finished', decimal(now()))
  later('HINCRBY', key .. ':totals', state, 1)
  reply('ended', setting(w, 'id'), state)
end

-- complete lets the dependants of a step go on. The step and all that it added have ended.
local function complete(w, s, failed)
  s.phase = (failed or FAILED[s.state] or s.state == 'K') and 'n' or 'y'
  if s.phase == 'n' and s.state ~= 'K' and w.stop == 0 and fallbackOf(w, s) == 'own' then s.phase = 'h' end
  touch(w, s)
  if s.index == 0 then
    endWorkflow(w, s.phase == 'y')
  elseif s.waiters ~= NONE then
    push(w, s)
  end
end

-- conclude follows the end of a step's own job.
local function conclude(w, s)
  if s.adds == '0' then return complete(w, s, false) end
  s.phase, s.position, s.at = 'a', 1, 0
  push(w, s)
end

-- noteFailure makes the first failure that no fallback handles the cause of the workflow's failure.
local function noteFailure(w, s)
  if FAILED[s.state] and w.cause == 0 and fallbackOf(w, s) == '' then w.cause = s.index end
end

local function finish(w, s, state)
  setState(w, s, state)
  noteFailure(w, s)
  if w.sweep == 0 then conclude(w, s) end -- otherwise its parent finds it after the rescan
end

-- stops reports whether a cancellation or timeout of the workflow covers a step.
local function stops(w, s) return w.stop == 2 or w.stop == 1 and not cleansUp(s) end

-- isCleanup reports whether a step was released after a failure among its needs.
local function isCleanup(s) return cleansUp(s) and s.seen == FAILURE end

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
    s.position, budget = after + 1, budget - 0.5
  end
  return true
end

local function see(s, outcome)
  if RANKS:find(outcome, 1, true) > RANKS:find(s.seen, 1, true) then s.seen = outcome end
end

local function await(w, s, index)
  local need = peek(w, index)
  if need.phase == 'n' then
    s.seen = FAILURE
  elseif need.phase == 'h' then
    see(s, HANDLED)
  elseif need.phase ~= 'y' then
    need = load(w, index)
    s.link, need.waiters = need.waiters, s.index
    touch(w, need)
    return false
  elseif need.state == 'U' then
    see(s, UNNEEDED)
  elseif s.when == ANY then
    see(s, SUCCESS)
  end
  return true
end

-- A replay adds 1 to a revision, so a later release takes the time to be above all replays.
local function laterRevision(s) return math.max(math.floor(now() / 1000), s.rev + 1) end

-- start gives a step whose needs are complete a new job.
local function start(w, s)
  -- Only a job with a later revision waits for a cleanup step that was running when the workflow was resumed.
  setRevision(w, s, s.rev == 0 and w.cleaning == '' and 1 or laterRevision(s))
  release(w, s)
  if early and early.process == s.process and s.rev == 1 then
    setState(w, s, 'A')
    setOwner(w, s, early.owner)
    reply('early')
    early = nil
  else
    setState(w, s, 'Q')
  end
end

-- isNeeded reports whether the outcomes of its needs meet the condition of a step.
local function isNeeded(s)
  if s.when == 'a' then return true end
  if s.when == 'f' then return s.seen == FAILURE or s.seen == HANDLED end
  if s.when == FALLBACK then return s.seen == HANDLED end
  return s.seen == FINE or s.seen == SUCCESS
end

-- evaluate releases or skips a waiting step, if its needs are complete.
local function evaluate(w, s)
  if s.hasNeeds and not each(w, s, fieldOf(w, s, 'e'), await) then return end
  if w.version == EXTENDED and fieldOf(w, s, 'k') ~= '' then
    finish(w, s, 'U')
  elseif s.seen == FAILURE and not cleansUp(s) then
    finish(w, s, 'K')
  elseif not isNeeded(s) then
    finish(w, s, 'U')
  elseif stops(w, s) then
    finish(w, s, 'C')
  elseif isSignal(s) then
    beginWait(w, s)
  elseif s.replayed then -- the caller holds its job
    setState(w, s, 'Q')
  else
    start(w, s)
  end
end

local function activate(w, parent, index)
  local s = load(w, index)
  budget = budget - 1
  if s.state == 'W' then
    local seen = parent.state == 'S' and FINE or parent.state == 'U' and UNNEEDED or FAILURE
    if s.seen ~= seen then s.seen = seen end
    evaluate(w, s)
  elseif s.phase == '-' and not ACTIVE[s.state] and s.state ~= 'G' then
    conclude(w, s)
  end
  return true
end

local function work(w, s)
  if s.phase == '-' then
    evaluate(w, s)
  elseif s.phase == 'a' then
    if not each(w, s, fieldOf(w, s, 'c'), activate) then return end
    s.phase, s.seen, s.position, s.at = 'j', FINE, 1, 0
    push(w, s)
  elseif s.phase == 'j' then
    if each(w, s, fieldOf(w, s, 'c'), await) then complete(w, s, s.seen == FAILURE) end
  else -- moving all waiters to the stack first restores their order
    local waiter = load(w, s.waiters)
    s.waiters = waiter.link
    push(w, waiter)
    if s.waiters ~= NONE then push(w, s) else touch(w, s) end
  end
end
