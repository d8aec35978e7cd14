-- Closes the gaps that keys_erase.lua has left in a group, and deletes the group if it is empty.
-- KEYS erasures keys…   ARGV group   Returns 1 if the call must be repeated, or else 0.
local name = ARGV[1]
local group = load_groups({name})[1]
-- Renumbering copies a group, and makes concurrent erasures read the queue again. So both must be small.
local step, max_queue = 500, 10000

local function field_of(number)
	return name .. ' ' .. number
end

-- trim moves one end of the group past its gap, and reports whether the gap may go on.
local function trim(side, direction)
	for _ = 1, step do
		if group.last < group.first or redis.call('HGET', keyed.jobs, field_of(group[side])) then
			return false
		end
		group[side] = group[side] + direction
	end
	return true
end

local function renumber()
	local fields, moved, count = {}, {}, 0
	for number = group.first, group.last do
		fields[#fields + 1] = field_of(number)
	end
	local entries = read_entries(fields)
	for _, entry in ipairs(entries) do
		if entry then
			count = count + 1
			moved[2 * count - 1], moved[2 * count] = fields[count], entry
		end
	end
	local is_too_large = #entries < #fields
	if is_too_large or count == #fields then
		return
	end
	redis.call('HSET', KEYS[1], 'renumbered', whole(now_us))
	redis.call('PEXPIRE', KEYS[1], 60000)
	call_all('HSET', keyed.jobs, moved)
	call_all('HDEL', keyed.jobs, {unpack(fields, count + 1)})
	group.last = group.first + count - 1
end

-- A no-op write, to run above maxmemory; see claim.lua.
redis.call('HDEL', keyed.jobs, '')
local has_more = trim('first', 1) or trim('last', -1)
if group.last - group.first < step and redis.call('HLEN', keyed.jobs) <= max_queue then
	renumber()
end
save_groups({group})
if group.last < group.first and not is_in_flight(name) then
	free_groups({name})
end
return has_more and 1 or 0
