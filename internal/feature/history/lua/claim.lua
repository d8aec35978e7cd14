-- Lets one caller per interval take a sample. A resent claim is refused, which skips one sample.
-- @keys :sampled
local intervalMicros, ttlMillis = ...
local last = redis.call('GET', key .. ':sampled')
if last and math.abs(now() - tonumber(last)) < tonumber(intervalMicros) then return '' end
set(key .. ':sampled', string.format('%.0f', now()), 'PX', ttlMillis)
return 'claimed'
