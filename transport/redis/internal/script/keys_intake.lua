-- Files the oldest jobs of a ready list, if they are still those that the caller has read.
-- KEYS ready keys…   ARGV digest header…   Returns the number filed.
local n = #ARGV - 1
local bodies = redis.call('LRANGE', KEYS[1], -n, -1)
if #bodies ~= n or redis.sha1hex(table.concat(bodies, '\0')) ~= ARGV[1] then
	return 0
end
-- A no-op write, to run above maxmemory; see claim.lua.
redis.call('LTRIM', KEYS[1], 0, -1)
local entries = {}
for i = 1, n do
	entries[i] = ARGV[i + 1] .. bodies[n + 1 - i]
end
file(entries)
redis.call('LTRIM', KEYS[1], 0, -n - 1)
return n
