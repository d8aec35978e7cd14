-- Ends the leases of published steps, or makes them due again after a delay. The entries follow the
-- named arguments.
local process, delayMicros = ...
local outbox, entries = key .. ':outbox:' .. process, {select(3, ...)}
if delayMicros == '0' then
  redis.call('ZREM', outbox, unpack(entries))
  return {}
end
local due = string.format('%.0f', now() + delayMicros)
for _, entry in ipairs(entries) do
  if redis.call('ZSCORE', outbox, entry) then write('ZADD', outbox, due, entry) end
end
return {}
