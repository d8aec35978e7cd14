-- The key is a hash from host id to "TIME JSON", and :seen sorts the ids by time. :contact has the
-- time of the latest call, and the start and end of the latest gap between calls. Times are in ms.
-- @keys :seen :contact
local MAX_GAP = 5000 -- a longer time without any heartbeat or reader may have been an outage

local seen, time = key .. ':seen', math.floor(now() / 1000)
local stamp = string.format('%.0f', time)

-- contact records this call, and returns the latest gap.
local function contact()
  local last, from, to = string.match(redis.call('GET', key .. ':contact') or '', '^(%d+) (%d+) (%d+)$')
  if not last or time - tonumber(last) > MAX_GAP then from, to = last or '0', stamp end
  redis.pcall('SET', key .. ':contact', stamp .. ' ' .. from .. ' ' .. to, 'PX', 86400000)
  return from, to
end
