-- Changes the watched keys of a process. :due:PROCESS is a sorted set of them, by the time at which
-- their jobs are due. The key itself is a string with the names of the processes that have any, each
-- after a line break, so that one read finds them all.
--
-- After the process, each change has three arguments: its kind, the member and a delay.
local process = ...
local changes, WIDTH = {select(2, ...)}, 3
local due = key .. ':due:' .. process
for at = 1, #changes, WIDTH do
  local kind, member, delayMicros = unpack(changes, at, at + WIDTH - 1)
  if kind == 'remove' then
    redis.call('ZREM', due, member)
  elseif kind == 'set' or redis.call('ZSCORE', due, member) then
    write('ZADD', due, string.format('%.0f', now() + delayMicros), member)
  end
end

local names, line = redis.call('GET', key) or '\n', '\n' .. process .. '\n'
local first, last = names:find(line, 1, true)
local isWatched = redis.call('ZCARD', due) > 0
if isWatched and not first then
  set(key, names .. process .. '\n')
elseif first and not isWatched and names ~= line then
  set(key, names:sub(1, first) .. names:sub(last + 1))
elseif first and not isWatched then
  redis.call('DEL', key)
end
return ''
