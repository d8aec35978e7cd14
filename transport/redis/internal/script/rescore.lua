-- Gives new scores to those of some members that a delay set still has.
-- KEYS delay   ARGV (score member)…   Returns 1 for each that has changed, or else 0.
-- The first write is a no-op, to run above maxmemory; see claim.lua.
redis.call('ZREMRANGEBYRANK', KEYS[1], 1, 0)
local changed = {}
for at = 1, #ARGV, 2 do
	changed[#changed + 1] = redis.call('ZADD', KEYS[1], 'XX', 'CH', ARGV[at], ARGV[at + 1])
end
return changed
