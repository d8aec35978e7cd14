-- Moves up to n due jobs to their ready lists, earliest first. A score below max_seconds is
-- in seconds whatever the unit, because that is how most other programs write due times.
-- KEYS delay wakeup ready…   ARGV n unit(µs) routes
-- Returns {moved, server time (µs), time to the next job (µs, -1 = none), lateness of the first (ms)}.
local now, limit, unit = micros(), tonumber(ARGV[1]), tonumber(ARGV[2])

local function due_at(rank)
	local score = tonumber(redis.call('ZRANGE', KEYS[1], rank, rank, 'WITHSCORES')[2])
	return score and score * (score < max_seconds and 1000000 or unit), score
end

local function count_seconds()
	return redis.call('ZCOUNT', KEYS[1], '-inf', below_max_seconds)
end

-- earliest returns the first due time in microseconds, and whether there are scores in seconds.
local function earliest()
	local due, score = due_at(0)
	if not due or score >= max_seconds then
		return due, false
	end
	return math.min(due, due_at(count_seconds()) or due), true
end

-- wait returns the microseconds until a due time, capped for scores like +inf.
local function wait(due)
	return due and math.min(math.max(math.ceil(due - now), 0), 1e15) or -1
end

-- promote moves up to n jobs with a score from low to high. The first of them has the given rank.
local function promote(low, high, rank, n)
	return in_steps(n, function(want)
		local due = redis.call('ZRANGEBYSCORE', KEYS[1], low, high, 'LIMIT', 0, want)
		if #due > 0 then
			push_by_priority(due, 3, ARGV[3], function(ready, part) redis.call('LPUSH', ready, unpack(part)) end)
			redis.call('ZREMRANGEBYRANK', KEYS[1], rank, rank + #due - 1)
		end
		return #due, size_of(due)
	end)
end

local first, has_seconds = earliest()
if wait(first) ~= 0 then
	return {0, now, wait(first), 0}
end
-- A no-op write, to run above maxmemory; see claim.lua.
redis.call('ZREMRANGEBYRANK', KEYS[1], 1, 0)
local moved, skipped = 0, 0
if has_seconds then
	moved = promote('-inf', string.format('%.6f', now / 1000000), 0, limit)
	skipped = count_seconds()
end
moved = moved + promote(max_seconds, string.format('%.3f', now / unit), skipped, limit - moved)
local next = earliest()
if not next then
	redis.call('DEL', KEYS[2]) -- the wake-up is obsolete, and an empty queue should leave no keys
end
return {moved, now, wait(next), math.min(math.floor((now - first) / 1000), 1e12)}
