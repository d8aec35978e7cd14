-- Requeues up to n of a consumer's jobs at the front, in their original order. The first
-- call removes the lease, which fences the consumer.
-- KEYS leases members recovered crashes processing sequence ready… [those of keys.lua, if the consumer has entries]
-- ARGV id n move_window(ms) crash_count_ttl(ms) mode routes expired_by(ms)
-- mode: 0 crashed, 1 stopped, 2 stopped with a BLMOVE that may still run
-- Returns {moved, left}; left is -1 if the consumer is alive.
local leases, members, recovered, crashes, processing, sequence =
	KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5], KEYS[6]
local id, n, mode = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[5])
local now = millis()
local lease = redis.call('ZSCORE', leases, id)
if lease and mode == 0 and tonumber(lease) > math.min(now, tonumber(ARGV[7])) then
	return {0, -1}
end
redis.call('ZREM', leases, id)

local function requeue(jobs)
	if not keyed then
		return push_by_priority(jobs, 7, ARGV[6], function(ready, part) redis.call('RPUSH', ready, unpack(part)) end)
	end
	for _, entry in ipairs(jobs) do
		keyed.put_back(id, entry, 0)
	end
end

local moved = in_steps(n, function(want)
	local jobs = redis.call('LRANGE', processing, 0, want - 1)
	if #jobs > 0 then
		if mode == 0 then
			for _, job in ipairs(jobs) do
				try('HINCRBY', crashes, redis.sha1hex(job), 1)
			end
			try('PEXPIRE', crashes, ARGV[4])
		end
		requeue(jobs)
		redis.call('LTRIM', processing, #jobs, -1)
	end
	return #jobs, size_of(jobs)
end)
-- The consumer may also have left turns that it has not announced.
if keyed and redis.call('EXISTS', keyed.turns) == 1 then
	keyed.send_signal()
end
local left = redis.call('LLEN', processing)
if left > 0 then
	return {moved, left}
end

-- A pending BLMOVE may still add a job to the list, so the id stays registered for move_window.
local since = redis.call('ZSCORE', recovered, id)
if mode == 1 or (since and moved == 0 and now - tonumber(since) > tonumber(ARGV[3])) then
	redis.call('SREM', members, id)
	redis.call('ZREM', recovered, id)
	redis.call('DEL', sequence)
elseif not since then
	redis.call('SADD', members, id)
	redis.call('ZADD', recovered, now, id)
end
return {moved, 0}
