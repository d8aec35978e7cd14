-- Deletes the given bodies from one page of a ready list, and returns the rest of the page.
-- KEYS ready erasures fence   ARGV offset erased n tombstone body…
-- Returns {offset, erased, bodies read, {body…}}.
--
-- The offset counts from the newest job. A publish then only makes the caller read a job twice, and a
-- claim shifts nothing. Another erasure could make it miss a job, so all erasures count their
-- deletions, and the page starts earlier by those that the caller has not seen.
local ready = KEYS[1]
local known, limit, tombstone = tonumber(ARGV[2]), tonumber(ARGV[3]), ARGV[4]
local erased = tonumber(redis.call('HGET', KEYS[2], 'listed') or 0)
local unseen = erased - known
if unseen < 0 then
	-- The count has expired and begun again.
	unseen = erased
end
local offset = math.max(tonumber(ARGV[1]) - unseen, 0)

local unwanted = {}
for at = 5, #ARGV do
	unwanted[ARGV[at]] = true
end

local kept, positions, position = {}, {}, offset
local read = in_steps(limit, function(want)
	local bodies = redis.call('LRANGE', ready, position, position + want - 1)
	for _, body in ipairs(bodies) do
		if unwanted[body] then
			positions[#positions + 1] = position
		else
			kept[#kept + 1] = body
		end
		position = position + 1
	end
	return #bodies, size_of(bodies)
end)

if #positions > 0 then
	-- This no-op lets the script run above maxmemory. It also fails before a denied LREM could leave tombstones.
	redis.call('LREM', KEYS[3], 1, tombstone)
	local is_near_head = offset * 2 <= redis.call('LLEN', ready)
	erased = redis.call('HINCRBY', KEYS[2], 'listed', #positions)
	redis.call('PEXPIRE', KEYS[2], 60000)
	for _, at in ipairs(positions) do
		redis.call('LSET', ready, at, tombstone)
	end
	redis.call('LREM', ready, is_near_head and #positions or -#positions, tombstone)
end
return {offset, erased, read, kept}
