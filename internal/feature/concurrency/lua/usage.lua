-- Replies "running waiting postponed".
-- @include entries
-- @each
local stored = redis.call('GET', key)
local running, waiting = 0, 0
for _, _, _, permits, lease, waiters, _, claim in (stored or ''):gmatch(ENTRY) do
  if tonumber(lease) > t then running = running + permits end
  if tonumber(claim) > t then waiting = waiting + waiters end
end
return string.format('%.0f %.0f %.0f', running, waiting, postponed(select(5, header(stored))))
