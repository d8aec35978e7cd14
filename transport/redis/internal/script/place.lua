-- Finds a consumer's place among those of its queue, in the order of their ids.
-- KEYS leases   ARGV id   Returns {consumers before it, all consumers, server time (µs)}.
local ids = redis.call('ZRANGE', KEYS[1], 0, -1)
local before = 0
for _, id in ipairs(ids) do
	if id < ARGV[1] then
		before = before + 1
	end
end
return { before, #ids, micros() }
