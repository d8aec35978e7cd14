-- Moves up to n jobs of a priority list to the front or the back of the normal list, and keeps their order.
-- KEYS list ready   ARGV n to_front   Returns the number moved.
local to_front = ARGV[2] == '1'
-- A no-op write, to run above maxmemory; see claim.lua.
redis.call('LTRIM', KEYS[2], 0, -1)
return in_steps(tonumber(ARGV[1]), function(want)
	local jobs = redis.call('LRANGE', KEYS[1], to_front and 0 or -want, to_front and want - 1 or -1)
	local n = #jobs
	if n > 0 and to_front then
		redis.call('RPUSH', KEYS[2], unpack(jobs))
		redis.call('LTRIM', KEYS[1], n, -1)
	elseif n > 0 then
		for i = n, 1, -1 do
			redis.call('LPUSH', KEYS[2], jobs[i])
		end
		redis.call('LTRIM', KEYS[1], 0, -n - 1)
	end
	return n, size_of(jobs)
end)
