-- The key is a hash from "SETTING:PROCESS" to "REVISION VALUE", plus the field "revision" with the
-- latest one. A revision is the store's time in microseconds. Both scripts start with these arguments.
local maxSettings, resetRetention = ...
maxSettings, resetRetention = tonumber(maxSettings), tonumber(resetRetention)

local function revisionOf(stored) return tonumber(string.match(stored or '', '^%d+') or '0') end

local function expired(stored) return string.sub(stored, -2) == ' 0' and now() - revisionOf(stored) > resetRetention end

local function nextRevision(after)
  return string.format('%.0f', math.max(now(), after + 1, revisionOf(redis.call('HGET', key, 'revision')) + 1))
end
