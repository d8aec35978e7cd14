-- Applies one operation to a fixed window, and replies "granted wait receipt". store.go describes them.
--
-- A window stores its end in microseconds and the tokens that it has granted. Then come the id of the
-- latest request and its reply, so that a resent request takes no further tokens.
-- @include claims
local operation, count, length, _, limit, receipt, requestID, ranks = ...
count, limit = tonumber(count), tonumber(limit)

local value, claims = splitClaims(redis.call('GET', key) or '0 0')
local stored, used, latestID, latestReply = value:match('(%S+) (%S+) ?(%S*) ?(.*)')
if latestID == requestID then return latestReply end

local endsAt, granted, wait = tonumber(stored), 0, 0
used = tonumber(used)
if operation == 'refund' and stored == receipt then used = used - count end
if endsAt <= now() or used <= 0 then
  endsAt = now() + length
  used = 0
end
if operation == 'take' then granted = math.max(math.min(countEligible(claims, ranks, count), limit - used), 0) end
used = used + granted
if used >= limit then wait = math.ceil(endsAt - now()) end
wait = updateClaims(claims, ranks, granted, wait, tonumber(length))

local reply = string.format('%.0f %.0f %.2f', granted, wait, endsAt)
local ttlMillis = string.format('%.0f', math.max((endsAt - now()) / 1000 + 1000, claimMillis(claims)))
set(key, string.format('%.2f %.0f %s %s', endsAt, used, requestID, reply) .. formatClaims(claims), 'PX', ttlMillis)
return reply
