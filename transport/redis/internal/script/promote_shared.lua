-- Moves the due jobs among n members of another program's delay set to their ready lists.
-- It leaves those that name another queue; see Keys.OwnsShared.
-- KEYS shared_delay ready…   ARGV rank n routes ready_name
-- Returns the rank at which to continue, or -1 if no later member is due.
local rank, n, ready_name = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[4]
local now = millis()

local function is_ours(body)
	if not string.find(body, '"jid"', 1, true) then
		return true
	end
	local ok, job = pcall(cjson.decode, body)
	if not ok or type(job) ~= 'table' or job.jid == nil or type(job.queue) ~= 'string' then
		return true
	end
	local ending = ':queue:' .. job.queue
	return string.sub(':' .. ready_name, -#ending) == ending
end

-- The due members are the first of those in seconds, and the first of those in milliseconds.
local stop = redis.call('ZCOUNT', KEYS[1], '-inf', string.format('%.3f', now / 1000))
if rank >= stop then
	local skipped = redis.call('ZCOUNT', KEYS[1], '-inf', below_max_seconds)
	rank, stop = math.max(rank, skipped), skipped + redis.call('ZCOUNT', KEYS[1], max_seconds, now)
end
if rank >= stop then
	return -1
end
for _, body in ipairs(redis.call('ZRANGE', KEYS[1], rank, math.min(rank + n, stop) - 1)) do
	if is_ours(body) then
		push_by_priority({body}, 2, ARGV[3], function(ready) redis.call('LPUSH', ready, body) end)
		redis.call('ZREMRANGEBYRANK', KEYS[1], rank, rank)
	else
		rank = rank + 1
	end
end
return rank
