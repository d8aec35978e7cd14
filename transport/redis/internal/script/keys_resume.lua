-- Ends the rest of ordering keys, each only if a given job has returned to its front.
-- KEYS keys…   ARGV (group job_id)…   Returns the number of groups that have that job.
local found = 0
for at = 1, #ARGV, 2 do
	local name = ARGV[at]
	if redis.call('HMGET', keyed.held, name)[1] == ARGV[at + 1] then
		found = found + 1
		local score = redis.call('ZSCORE', keyed.turns, name)
		if score and not is_in_flight(name) and tonumber(score) >= resting then
			redis.call('ZADD', keyed.turns, last_turn(name), name)
			send_signal()
		end
	end
end
return found
