-- Moves the due jobs among n members of another program's delay set to their ready lists.
-- It leaves those that name another queue; see Keys.OwnsShared.
-- KEYS shared_delay ready…   ARGV rank n routes ready_name
-- Returns the rank at which to continue, or -1 if no later member is due.
local rank, n, ready_name = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[4]
local now = millis()

local function is_ours(body)
	if not string.find(body, '"queue"', 1, true) then
		return true
	end
	local ok, job = pcall(cjson.decode, body)
	local queue = ok and type(job) == 'table' and job.queue
	if type(queue) ~= 'string' or queue == '' then
		return true
	end
	return ready_name == queue or string.sub(ready_name, -#queue - 1) == ':' .. queue
end

local page = redis.call('ZRANGE', KEYS[1], rank, rank + n - 1, 'WITHSCORES')
for i = 1, #page, 2 do
	local body, score = page[i], tonumber(page[i + 1])
	if score < max_seconds and score * 1000 > now then
		return redis.call('ZCOUNT', KEYS[1], '-inf', below_max_seconds)
	elseif score > now then
		return -1
	elseif is_ours(body) then
		push_by_priority({body}, 2, ARGV[3], function(ready) redis.call('LPUSH', ready, body) end)
		redis.call('ZREMRANGEBYRANK', KEYS[1], rank, rank)
	else
		rank = rank + 1
	end
end
return #page < 2 * n and -1 or rank
