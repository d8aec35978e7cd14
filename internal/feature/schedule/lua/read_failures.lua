-- Replies with the name, time and cause of each failure among the names that follow the named argument.
-- @include failures
local retentionMillis = ...
if not redis.call('GET', key) then return {} end
local reply, oldest = {}, tonumber(millis(retentionMillis))
for _, name in ipairs({select(2, ...)}) do
  local time = redis.call('ZSCORE', times, name)
  if time and tonumber(time) > oldest then
    local at = #reply
    reply[at + 1], reply[at + 2], reply[at + 3] = name, time, redis.call('HGET', causes, name) or ''
  end
end
return reply
