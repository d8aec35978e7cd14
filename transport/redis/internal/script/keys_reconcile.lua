-- Frees the ordering keys whose job is in no processing list, because that list was deleted or evicted.
-- KEYS members processing… keys…   ARGV the id of each processing list
-- Returns the number of keys freed. It does nothing if a consumer has registered since the caller looked.
local known, claimed = {}, 0
for i, id in ipairs(ARGV) do
	known[id] = true
	claimed = claimed + redis.call('LLEN', KEYS[i + 1])
end
if redis.call('ZCOUNT', keyed.turns, in_flight, in_flight) <= claimed then
	return 0
end
for _, id in ipairs(redis.call('SMEMBERS', KEYS[1])) do
	if not known[id] then
		return 0
	end
end
local has_job, lost = {}, {}
for i, id in ipairs(ARGV) do
	for _, entry in ipairs(string.sub(id, -5) == '~keys' and redis.call('LRANGE', KEYS[i + 1], 0, -1) or lost) do
		has_job[group_of(entry)] = true
	end
end
for _, name in ipairs(redis.call('ZRANGEBYSCORE', keyed.turns, in_flight, in_flight, 'LIMIT', 0, claimed + 500)) do
	if not has_job[name] and #lost < 500 then
		lost[#lost + 1] = name
	end
end
free_groups(lost)
send_signal()
return #lost
