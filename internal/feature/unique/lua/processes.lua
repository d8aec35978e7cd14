-- Replies with the processes that have a watched key whose job is due; see watch.lua.
local overdue = {}
for process in (redis.call('GET', key) or ''):gmatch('[^\n]+') do
  local due = declared(key .. ':due:' .. process)
  if due and redis.call('ZCOUNT', due, '-inf', string.format('%.0f', now())) > 0 then overdue[#overdue + 1] = process end
end
return overdue
