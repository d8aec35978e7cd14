-- schedule stores published jobs that are due later.
-- KEYS delay bell   ARGV unit(µs) then for each: body wait(µs)   → number stored
local now, earliest = micros(), nil
for at = 2, #ARGV, 2 do
	local member, due = schedule(KEYS[1], ARGV[at], now, tonumber(ARGV[at + 1]), tonumber(ARGV[1]))
	if not member then
		-- What was added before stays: published twice is better than not at all.
		return redis.error_reply(due)
	end
	if not earliest or due < earliest then
		earliest = due
		ring(KEYS[2], KEYS[1], member, due)
	end
end
return (#ARGV - 1) / 2
