-- Deletes entries from their groups, unless they have left their fields. That leaves gaps in the
-- numbers, which claims pass over; see keys_close_gaps.lua.
-- KEYS keys…   ARGV (field entry)…   Returns the number deleted.
local deleted = 0
for at = 1, #ARGV, 2 do
	local field, entry = ARGV[at], ARGV[at + 1]
	if redis.call('HGET', keyed.jobs, field) == entry then
		deleted = deleted + erase_entry(field, entry)
	end
end
return deleted
