-- Replies with the positions of the running steps whose handlers must be cancelled. Each step has
-- two arguments: run and index.
local args = {...}
for i = 1, #args, 2 do
  local w = open(args[i])
  local s = w and w.C + w.stop > 0 and load(w, tonumber(args[i + 1]))
  if s and (s.state == 'C' or stops(w, s)) then reply('refused', 'stopped', decimal((i - 1) / 2)) end
end
return replies
