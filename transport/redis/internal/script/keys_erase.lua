-- Deletes entries from their groups, unless they have left their fields. That leaves gaps in the
-- numbers, which claims pass over; see keys_close_gaps.lua.
-- KEYS keys…   ARGV (field entry)…   Returns the number deleted.
local deleted = 0
for at = 1, #ARGV, 2 do
	local field, entry = ARGV[at], ARGV[at + 1]
	if redis.call('HGET', keyed.jobs, field) == entry then
		local name = group_of(entry)
		local is_first = field == name .. ' ' .. load_groups({name})[1].first
		if is_first and has_hold(name) and not is_in_flight(name) then
			-- The group rests for this job. A deletion comes first, so that the script runs above maxmemory.
			forget_holds({name})
			free_groups({name})
			send_signal()
		end
		deleted = deleted + redis.call('HDEL', keyed.jobs, field)
	end
end
return deleted
