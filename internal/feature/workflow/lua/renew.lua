-- Renews the leases of running steps, and replies with the positions of the jobs that are cancelled.
-- Each job has four arguments: run, index, revision, and its owner name or "" for no renewal.
-- @include graph
local jobs, WIDTH = {...}, 4

-- renew also takes a lease back that has expired or that the store has lost, unless its owner has
-- returned the job since: a renewal can arrive late.
local function renew(w, s, rev, owner)
  local current, isCurrent = ownerOf(w, s), ACTIVE[s.state] and rev >= s.rev
  if current ~= owner then
    local queued = queuedOf(w, s)
    if current or not isCurrent or queued and queued.returnedBy == owner then return end
  end
  setOwner(w, s, owner)
  if isCurrent and rev > s.rev then setRevision(w, s, rev) end
  if isCurrent and s.state ~= 'R' then setState(w, s, 'R') end
end

for at = 1, #jobs, WIDTH do
  local run, index, rev, owner = unpack(jobs, at, at + WIDTH - 1)
  local w = open(run)
  local s = w and (owner ~= '' or w.C + w.stop > 0) and load(w, tonumber(index))
  if s and owner ~= '' then renew(w, s, tonumber(rev), owner) end
  if s and (s.state == 'C' or stops(w, s)) then reply('refused', 'stopped', decimal((at - 1) / WIDTH)) end
end
return save()
