-- Applies one operation to a bucket, and replies "granted wait receipt". store.go describes them.
--
-- A bucket follows the generic cell rate algorithm (GCRA). It stores the next start at an even pace
-- and the next return time to propose, in microseconds. Then come the id of the latest request and
-- its reply, so that a resent request takes no further tokens.
-- @include claims
local operation, count, interval, tolerance, horizon, receipt, requestID, ranks = ...
count, interval, tolerance = tonumber(count), tonumber(interval), tonumber(tolerance)

local value, claims = splitClaims(redis.call('GET', key) or '0 0')
local stored, proposal, latestID, latestReply = value:match('(%S+) (%S+) ?(%S*) ?(.*)')
if latestID == requestID then return latestReply end

local start, granted = tonumber(stored), 0
proposal = tonumber(proposal)
if start < now() or operation == 'reset' then proposal = 0 end
if operation == 'refund' and stored == receipt then start = start - count * interval end
start = math.max(start, now())
if operation == 'take' then
  local available = math.floor((now() + tolerance - start) / interval) + 1
  granted = math.max(math.min(countEligible(claims, ranks, count), available), 0)
  start = start + granted * interval
end

local at = math.max(start - tolerance, now())
if operation == 'propose' then
  local last = at + horizon
  at = math.min(math.max(at, proposal), last)
  granted = math.min(count, math.floor((last - at) / interval))
  proposal = at + granted * interval
end

local wait = updateClaims(claims, ranks, granted, math.ceil(at - now()), interval)
local reply = string.format('%.0f %.0f %.2f', granted, wait, start)
local ttlMillis = string.format('%.0f', math.max((start - now()) / 1000 + 1000, claimMillis(claims)))
set(key, string.format('%.2f %.2f %s %s', start, proposal, requestID, reply) .. formatClaims(claims), 'PX', ttlMillis)
return reply
