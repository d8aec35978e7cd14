-- Replaces an owner's entry. The arguments and replies are the fields of update and answer in
-- store.go. A call that timed out can arrive after a later one, so it is ignored if its sequence
-- number is lower. If the entry is gone by then, the call only blocks permits for one lease.
-- @include entries
local owner, sequence, leaseTime = shared()

local CLAIM_TIME = 750e3 -- how long a refused owner counts as waiting; it asks again sooner
-- An owner waits this long before a freed permit is kept for it. Until then the owner that frees a
-- permit may reuse it, which is quicker.
local PATIENCE = 500e3
local MIN_DELAY = 100e3 -- the shortest delay of a postponed job
-- A job is postponed for at most as long as its key has been full, within these bounds, so a wrong
-- estimate idles the key no longer than that. The first applies while run times are unknown.
local GUESS_HORIZON, MIN_HORIZON, MAX_HORIZON = 10e6, 30e6, 900e6

-- change applies an update to a stored value. It returns the reply, the new value and its lifetime. The
-- value is false if the key can go, and nil if it stays as it is.
local function change(stored, update)
  local running, want, waiting, postpone, waited, ended, sample, rank, limit, repaced =
    update:match('^(%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) (%d) (%d+) (!?)$')
  if rank == '0' then rank = '' end
  running, want, waiting = tonumber(running), tonumber(want), tonumber(waiting)
  ended, postpone, limit = tonumber(ended), tonumber(postpone), tonumber(limit)
  local cost, freedAt, fullSince, refusedAt, nextReturn, interval = header(stored)
  if repaced == '!' then nextReturn = 0 end

  local since, claim, entries, expires, taken, ahead, queued = t - waited, 0, '', 0, 0, 0, 0
  if stored then
    for text, name, itsSequence, permits, lease, waiters, from, claimed, itsRank in stored:gmatch(ENTRY) do
      lease, claimed = tonumber(lease), tonumber(claimed)
      if name == owner then
        if tonumber(itsSequence) > tonumber(sequence) then return '' end
        claim = claimed
      elseif lease > t or claimed > t then
        entries, expires = entries .. text, max(expires, lease, claimed)
        if lease > t then taken = taken + permits end
        if claimed > t then queued = queued + waiters end
        local differs = rank ~= '' and itsRank ~= '' and itsRank ~= rank
        if claimed > t and differs and itsRank < rank then ahead = ahead + waiters end
        if claimed > t and not differs and tonumber(from) < min(since, t - PATIENCE) then ahead = ahead + 1 end
      end
    end
  end

  local granted = max(min(want, limit - taken - running - ahead), 0)
  running, waiting = running + granted, waiting - granted
  if granted > 0 then since = t end
  if ended > 0 then -- an outlier raises the average only a little
    sample = max(tonumber(sample), 1)
    cost, freedAt = cost == 0 and sample or cost + (min(sample, 4 * cost) - cost) * min(ended / 8, 1), t
  end
  if granted < want then
    if t - refusedAt > 1e6 then fullSince, nextReturn = t, 0 end -- the jobs that were postponed left a gap
    refusedAt, claim = t, t + CLAIM_TIME
  end
  if waiting == 0 then claim = 0 end

  local estimate, horizon, delay, spaced = cost, max(t - fullSince, MIN_HORIZON), 0, 0
  if cost == 0 or t - freedAt > 2 * cost then
    estimate, horizon = max(t - freedAt, cost == 0 and tonumber(sample) or 0), max(t - freedAt, GUESS_HORIZON)
  end
  -- Postponed jobs return a fifth faster than they can run: one that is early is postponed again,
  -- while one that is late leaves a permit unused.
  if postpone > 0 then
    local pace = max(estimate / limit / 1.2, 1)
    if nextReturn > t and pace < interval / 2 then nextReturn = t + (nextReturn - t) * pace / interval end
    local last = max(nextReturn, t + min(horizon, MAX_HORIZON))
    local at = min(max(nextReturn, t + max(estimate / 2, MIN_DELAY)), last)
    delay, spaced, interval = at - t, min(postpone, math.floor((last - at) / pace)), pace
    nextReturn = at + spaced * pace
  end

  if running > 0 or claim > t then
    local lease = running > 0 and t + leaseTime or 0
    entries = entries .. string.format(';%s %s %.0f %.0f %.0f %.0f %.0f', owner, sequence, running, lease, waiting, since, claim)
    if claim > t and rank ~= '' then entries = entries .. ' ' .. rank end
    expires = max(expires, lease, claim)
  end
  expires = max(expires, min(nextReturn, t + 1e6))
  local reply = string.format('%.0f %.0f %.0f %.0f %.0f %.0f %.0f',
    granted, taken + running, queued + waiting + postponed(nextReturn, interval), estimate, delay, spaced, postpone > 0 and interval or 0)
  if expires <= t then return reply, false end
  local numbers = string.format('%.0f %.0f %.0f %.0f %.0f %.0f', cost, freedAt, fullSince, refusedAt, nextReturn, interval)
  return reply, numbers .. entries, string.format('%.0f', math.ceil((expires - t) / 1000))
end

local ofMissingKey = {} -- caches the results of change for a missing key, by update
local ONLY_OWN_ENTRY = '^%d+ %d+ %d+ %d+ 0 %d+;' .. owner .. ' (%d+) [^;]*$'

-- @each
local update = ...
local leaves = update:find('^0 0 0 0 ')

-- With a key for each job, most updates create their key or delete it.
if not leaves and update:find('^0 ') then
  ofMissingKey[update] = ofMissingKey[update] or {change(false, update)}
  local reply, value, lifetime = unpack(ofMissingKey[update], 1, 3)
  if value and set(key, value, 'NX', 'PX', lifetime) then return reply end
end
local stored = redis.call('GET', key)
local ownSequence = leaves and stored and stored:match(ONLY_OWN_ENTRY)
if ownSequence and tonumber(ownSequence) <= tonumber(sequence) then
  redis.call('DEL', key)
  return ''
end

local reply, value, lifetime = change(stored, update)
if value then
  set(key, value, 'PX', lifetime)
elseif stored and value == false then
  redis.call('DEL', key)
end
return reply
