-- The rules of the conditions any and first. graph.lua includes this file, and tables_joins.go has the same rules.
-- A walk is not split between calls. It uses up the budget, so a call makes at most one long walk.

local function needsOf(w, s)
  local needs = {}
  for first, last in fieldOf(w, s, Field.NEEDS):gmatch('(%d+)%-(%d+),') do
    for index = first + 0, last + 0 do needs[#needs + 1] = index end
  end
  budget = budget - #needs / 2
  return needs
end

-- walk returns the needs of a step, and in turn those of each step that passes.
local function walk(w, s, passes)
  local found, isFound, pending = {}, {}, {s}
  while #pending > 0 do
    for _, index in ipairs(needsOf(w, table.remove(pending))) do
      if not isFound[index] then
        local need = load(w, index)
        isFound[index] = true
        found[#found + 1] = need
        if passes(need) then pending[#pending + 1] = need end
      end
    end
  end
  return found
end

local function hasNotBegun(s) return s.state == State.WAITING or s.state == State.SKIPPED or s.state == State.UNNEEDED end

-- branchesOf follows each branch of a join back to the last step that has begun.
local function branchesOf(w, join) return walk(w, join, hasNotBegun) end

-- isRejected reports whether a branch has a handled failure whose fallback the join does not wait for.
local function isRejected(w, join, branches)
  local failures, lowest = {}, join.index
  for _, s in ipairs(branches) do
    if s.phase == Phase.HANDLED and (join.when == When.ANY or fallbackOf(w, s) == 'own') then
      failures[s.index] = true
      lowest = math.min(lowest, s.index)
    end
  end
  if next(failures) == nil then return false end
  -- A fallback has a higher index than the steps that it replaces.
  for _, s in ipairs(walk(w, join, function(need) return need.index > lowest end)) do
    if s.when == When.FALLBACK then
      for _, index in ipairs(needsOf(w, s)) do failures[index] = nil end
    end
  end
  return next(failures) ~= nil
end

-- outrun ends a wait that a first step no longer needs.
local function outrun(w, s)
  if isFinal(s) then return end
  if not isSignal(s) and delayOf(w, s) == 0 then return end
  if s.state == State.AWAITING then
    closeWait(w, s, waitOf(w, s))
    finish(w, s, State.UNNEEDED)
  elseif s.state == State.RELEASED then
    withdraw(w, s)
    finish(w, s, State.UNNEEDED)
  elseif hasNotBegun(s) then
    setField(w, s, Field.SKIP, '1')
    if s.state == State.SKIPPED then w.needsRescan = true end
  elseif isSignal(s) and s.state == State.FAILED then
    s.phase = Phase.HANDLED
    touch(w, s)
    w.needsRescan = true -- its dependants and its parent have counted the failure
  end
end

-- resolveJoin is for a join with a need that has succeeded.
local function resolveJoin(w, join)
  if join.when == When.ANY and countFailed(w) == 0 then return end
  local branches = branchesOf(w, join)
  if isRejected(w, join, branches) then join.seen = Outcome.HANDLED end
  if join.when == When.FIRST and w.stop == Stop.NONE then
    for _, s in ipairs(branches) do outrun(w, s) end
  end
end

-- listen has a first step woken when one of some needs is complete. It cannot be in several lists of waiters.
local function listen(w, s, needs)
  s.at = LISTENING
  for _, need in ipairs(needs) do
    local listeners = fieldOf(w, need, Field.LISTENERS)
    if not hasIndex(listeners, s) then setField(w, need, Field.LISTENERS, listeners .. s.id .. ',') end
  end
end

-- awaitFirst reports whether a need of a first step has succeeded, or all are complete.
local function awaitFirst(w, s)
  touch(w, s)
  local mayRun = peek(w, planOf(w, s).parent).state == State.SUCCEEDED and not isSkipRequested(w, s)
  local incomplete = {}
  for _, index in ipairs(needsOf(w, s)) do
    local need = load(w, index)
    local outcome = outcomeOf(need)
    if outcome == Outcome.FINE and mayRun then
      s.seen = Outcome.SUCCEEDED
      return true
    elseif outcome then
      see(s, outcome)
    else
      incomplete[#incomplete + 1] = need
    end
  end
  if #incomplete == 0 then return true end
  listen(w, s, incomplete)
  return false
end
