-- Returns up to 500 jobs to the front of the ready lists, for workers without keys. The last jobs of a
-- group go first, so its order stays.
-- KEYS ready… keys…   ARGV routes   Returns the number of groups that are left.
local names = redis.call('ZRANGE', keyed.turns, 0, 499)
local groups, fields, owners = load_groups(names), {}, {}
for _, group in ipairs(groups) do
	for number = group.last, math.max(group.first, group.last - 499 + #fields), -1 do
		fields[#fields + 1] = group.name .. ' ' .. number
		owners[#fields] = group
	end
end
local entries, bodies, emptied = read_entries(fields), {}, {}
for i, entry in ipairs(entries) do
	owners[i].last = owners[i].last - 1
	bodies[#bodies + 1] = entry and body_of(entry) or nil
end
-- A no-op write, to run above maxmemory; see claim.lua.
redis.call('LTRIM', KEYS[1], 0, -1)
if #bodies > 0 then
	push_by_priority(bodies, 1, ARGV[1], function(ready, part) redis.call('RPUSH', ready, unpack(part)) end)
end
save_groups(groups)
call_all('HDEL', keyed.jobs, {unpack(fields, 1, #entries)})
for _, group in ipairs(groups) do
	if group.last < group.first then
		emptied[#emptied + 1] = group.name
	end
end
call_all('ZREM', keyed.turns, emptied)
forget_holds(names)
return redis.call('ZCARD', keyed.turns)
