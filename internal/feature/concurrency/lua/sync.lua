-- Replaces a holder's entry. The arguments and replies are the fields of update and answer in
-- store.go. A call that timed out can arrive after a later one, so it is ignored if its sequence
-- number is lower. If the entry is gone by then, the call only blocks places for one lease.
-- @include entries
local holder, sequence, limit, leaseTime, running, want, waiting, waited, ended, sample, postpone = ...
limit, running, want = tonumber(limit), tonumber(running), tonumber(want)
waiting, ended, postpone = tonumber(waiting), tonumber(ended), tonumber(postpone)

local CLAIM_TIME = 750e3 -- how long a refused holder counts as waiting; it asks again sooner
-- A holder waits this long before a freed place is kept for it. Until then the holder that frees a
-- place may reuse it, which is quicker.
local PATIENCE = 500e3
local MIN_DELAY = 100e3 -- of a postponed job
-- A job is postponed for at most as long as its key has been full, within these bounds, so a wrong
-- estimate idles the key no longer than that. The first applies while run times are unknown.
local GUESS_HORIZON, MIN_HORIZON, MAX_HORIZON = 10e6, 30e6, 900e6

local since, claim, entries, expires, taken, ahead, queued = t - waited, 0, '', 0, 0, 0, 0
if stored then
  for text, name, itsSequence, places, lease, waiters, from, claimed in stored:gmatch(ENTRY) do
    lease, claimed = tonumber(lease), tonumber(claimed)
    if name == holder then
      if tonumber(itsSequence) > tonumber(sequence) then return '0 0 0 0 0 0' end
      claim = claimed
    elseif lease > t or claimed > t then
      entries, expires = entries .. text, max(expires, lease, claimed)
      if lease > t then taken = taken + places end
      if claimed > t then queued = queued + waiters end
      if claimed > t and tonumber(from) < min(since, t - PATIENCE) then ahead = ahead + 1 end
    end
  end
end

local granted = max(min(want, limit - taken - running - ahead), 0)
running, waiting = running + granted, waiting - granted
if granted > 0 then since = t end
if ended > 0 then -- an outlier raises the average only a little
  sample = max(tonumber(sample), 1)
  cost, freed = cost == 0 and sample or cost + (min(sample, 4 * cost) - cost) * min(ended / 8, 1), t
end
if granted < want then
  if t - refused > 1e6 then full, tail = t, 0 end -- the jobs that were postponed left a gap
  refused, claim = t, t + CLAIM_TIME
end
if waiting == 0 then claim = 0 end

local estimate, horizon, delay, spaced = cost, max(t - full, MIN_HORIZON), 0, 0
if cost == 0 or t - freed > 2 * cost then
  estimate, horizon = max(t - freed, cost == 0 and tonumber(sample) or 0), max(t - freed, GUESS_HORIZON)
end
-- Postponed jobs return a fifth faster than they can run: one that is early is postponed again,
-- while one that is late leaves a place empty.
if postpone > 0 then
  local pace = max(estimate / limit / 1.2, 1)
  if tail > t and pace < interval / 2 then tail = t + (tail - t) * pace / interval end
  local last = max(tail, t + min(horizon, MAX_HORIZON))
  local at = min(max(tail, t + max(estimate / 2, MIN_DELAY)), last)
  delay, spaced, interval = at - t, min(postpone, math.floor((last - at) / pace)), pace
  tail = at + spaced * pace
end

if running > 0 or claim > t then
  local lease = running > 0 and t + leaseTime or 0
  entries = entries .. string.format(';%s %s %.0f %.0f %.0f %.0f %.0f', holder, sequence, running, lease, waiting, since, claim)
  expires = max(expires, lease, claim)
end
expires = max(expires, min(tail, t + 1e6))
if expires > t then
  local header = string.format('%.0f %.0f %.0f %.0f %.0f %.0f', cost, freed, full, refused, tail, interval)
  set(key, header .. entries, 'PX', math.ceil((expires - t) / 1000))
elseif stored then
  redis.call('DEL', key)
end
return string.format('%.0f %.0f %.0f %.0f %.0f %.0f', granted, taken + running, queued + waiting + postponed(), estimate, delay, spaced) ..
  (postpone > 0 and string.format(' %.0f', interval) or '')
