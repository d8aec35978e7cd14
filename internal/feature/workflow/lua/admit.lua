-- Decides whether delivered jobs may run, and marks those that may. It replies only about the others.
-- Each job has four arguments: run, index, revision, and whether it is a replay.
local function refusal(w, s, rev, isReplay)
  if not s then return 'missing' end
  if s.state == 'S' then return 'succeeded' end
  if s.state == 'D' and rev == s.rev then return 'dead', redis.call('HGET', w.hash, 'o' .. s.index) end
  if FAILED[s.state] then
    if w.stop > 0 then return 'stopped' end
    if rev == s.rev or not isReplay then return 'ended' end
    if w.sweep == 0 or w.cause == s.index then restart(w) end
    s.phase = '-'
  elseif not ACTIVE[s.state] or rev < s.rev then
    return 'superseded'
  elseif stops(w, s) then
    finish(w, s, 'C')
    return 'stopped'
  end
  if rev ~= s.rev then setRevision(w, s, rev) end
  setState(w, s, 'R')
end

local args = {...}
fetchArguments(args, 4)
for i = 1, #args, 4 do
  local w = open(args[i])
  local why, detail = refusal(w, w and load(w, tonumber(args[i + 1])), tonumber(args[i + 2]), args[i + 3] ~= '')
  if why then reply('refused', why, decimal((i - 1) / 4), detail) end
end
return advanceAll()
