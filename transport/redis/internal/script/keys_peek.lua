-- Returns the next n entries without changing anything. With an offset, it returns the first entry of
-- each resting group from there on, followed by the milliseconds for which that group stays blocked, or 0.
-- KEYS keys…   ARGV n [offset]
local n, offset = tonumber(ARGV[1]), ARGV[2]
local names = redis.call('ZRANGEBYSCORE', keyed.turns, offset and first_resting or '-inf', offset and '(+inf' or '+inf', 'LIMIT', offset or 0, n)
local fields = plan(load_groups(names), n, 1, function(group) return not offset or group.planned == 0 end)
local entries = {}
for _, entry in ipairs(read_entries(fields)) do
	entries[#entries + 1] = entry or nil
	if entry and offset then
		local name = group_of(entry)
		local is_blocked = redis.call('ZSCORE', keyed.blocked, name)
		entries[#entries + 1] = is_blocked and whole(redis.call('ZSCORE', keyed.turns, name) - resting - now_us / 1000) or '0'
	end
end
return entries
