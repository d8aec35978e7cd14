-- Replies with the work that no caller is responsible for, and with the figures for metrics. It gives
-- one caller at a time the next runs to reconcile. Without any workflow the reply is empty.
--
-- The reply turn grants that claim, and each reply audit names a run. reconcile.lua describes :audit.
-- @keys :ids :timers :signal_timers :work :totals :audit :queues
-- @keys :list: :list:running :list:succeeded :list:failed :list:cancelled :list:stalled
local reconcileLimit, timeoutLimit = ...
if not redis.call('GET', key) then return {} end
if redis.call('ZCARD', key .. ':timers') == 0 then
  redis.call('DEL', key, key .. ':totals', key .. ':ids', key .. ':audit', key .. ':queues', key .. ':list:stalled', key .. ':signal_timers')
  return {}
end

local CLAIM_TIME = 5e6 -- a host that has failed after its claim delays reconciliation by this time
local MIN_AGE = 3e6 -- younger workflows are not reconciled, which spares most of them

local replies = {}
local function decimal(n) return string.format('%d', n) end
local function reply(kind, a, b, c)
  local n = #replies
  replies[n + 1] = kind
  replies[n + 2] = a or ''
  replies[n + 3] = b or ''
  replies[n + 4] = c or ''
end

local running = redis.call('ZCARD', key .. ':list:') -- the list of running workflows lacks the parked ones
for _, state in ipairs({'succeeded', 'failed', 'cancelled'}) do
  local count = redis.call('ZCARD', key .. ':list:' .. state)
  running = running - count
  reply('state', state, decimal(count), redis.call('HGET', key .. ':totals', state))
end
reply('state', 'running', decimal(running))
reply('state', 'stalled', decimal(redis.call('ZCARD', key .. ':list:stalled')))
for _, step in ipairs(redis.call('ZRANGE', key .. ':signal_timers', '-inf', decimal(now()), 'BYSCORE', 'LIMIT', 0, timeoutLimit)) do
  reply('timed out', step)
end
for _, set in ipairs({':work', ':timers'}) do
  for _, run in ipairs(redis.call('ZRANGE', key .. set, '-inf', decimal(now()), 'BYSCORE', 'LIMIT', 0, 50)) do reply('due', run) end
end
local queues = redis.call('HGETALL', key .. ':queues')
for i = 1, #queues, 2 do reply('watched', queues[i]) end

local nextClaim, cursor = unpack(redis.call('HMGET', key .. ':audit', 'next', 'cursor'))
local wait = (nextClaim or 0) - now()
if wait <= 0 or wait > 2 * CLAIM_TIME then -- the second means that the clock has gone back
  redis.pcall('HSET', key .. ':audit', 'next', decimal(now() + CLAIM_TIME)) -- a full server must still reply
  reply('turn')
  local runs = redis.call('ZRANGE', key .. ':list:running', '(' .. (cursor or 0), '+inf', 'BYSCORE', 'LIMIT', 0, reconcileLimit, 'WITHSCORES')
  for i = 1, #runs, 2 do
    if math.abs(now() - runs[i + 1]) > MIN_AGE then reply('audit', runs[i]) end
  end
end
return replies
