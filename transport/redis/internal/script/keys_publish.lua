-- Files published jobs. Ordered ones go to the ready list while earlier jobs may wait for the intake.
-- KEYS ready… keys…   ARGV list entry…   Returns the number stored.
local entries, has_ordered = {}, false
for i = 2, #ARGV do
	entries[i - 1] = ARGV[i]
	has_ordered = has_ordered or string.byte(ARGV[i], 16) == ordered_mark
end
local must_follow = has_ordered and try('EXISTS', unpack(KEYS, 1, #KEYS - 8)) ~= 0
-- A publisher whose ACL allows only the ready list uses that too.
if must_follow or not pcall(file, entries) then
	for i, entry in ipairs(entries) do
		entries[i] = body_of(entry)
	end
	redis.call('LPUSH', KEYS[tonumber(ARGV[1])], unpack(entries))
end
return #entries
