-- Replies with the number of workflows in each list, and a page
-- of one list: the newest before a creation time, or with "oldest" the oldest.
-- @keys :list: :list:running :list:succeeded :list:failed :list:cancelled :list:stalled
local list, before, limit = ...
local replies = {}
for i, name in ipairs({'running', 'succeeded', 'failed', 'cancelled', 'stalled'}) do
  replies[i] = tostring(redis.call('ZCARD', key .. ':list:' .. name))
end
local runs
if before == 'oldest' then
  runs = redis.call('ZRANGE', key .. ':list:' .. list, 0, limit - 1)
else
  runs = redis.call('ZRANGE', key .. ':list:' .. list, before, '-inf', 'BYSCORE', 'REV', 'LIMIT', 0, limit)
end
for _, run in ipairs(runs) do replies[#replies + 1] = run end
return replies
