-- Helper functions, prepended to every script.

-- keys.lua sets this in the scripts of a keyed queue.
local keyed

-- micros returns the server's time, the only clock for leases and due times.
local function micros()
	local t = redis.call('TIME')
	return t[1] * 1000000 + t[2]
end

-- A delay score below max_seconds is in seconds; see Keys.DueMicros.
local max_seconds, below_max_seconds = 100000000000, '(100000000000'

local function millis()
	return math.floor(micros() / 1000)
end

-- in_steps calls move(n) until the source is empty, or limit bodies or 8 MiB have moved;
-- copying more would block the server for too long. The first step is small because the
-- body size is unknown, and later ones are limited because it may change. move returns the
-- count and bytes that it moved.
local function in_steps(limit, move)
	local moved, bytes, step = 0, 0, 4
	while moved < limit and bytes < 8388608 do
		local want = math.min(step, limit - moved)
		local n, size = move(want)
		moved, bytes = moved + n, bytes + size
		if n < want then
			break
		end
		step = math.min(step * 16, 128, math.ceil((8388608 - bytes) * n / (size + 1)))
	end
	return moved, bytes
end

local function size_of(bodies)
	local size = 0
	for _, body in ipairs(bodies) do
		size = size + #body
	end
	return size
end

-- try runs a command and returns its reply, or nil and the error's text.
local function try(...)
	local reply = redis.pcall(...)
	if type(reply) == 'table' and reply.err then
		return nil, reply.err
	end
	return reply
end

-- whitespace encodes a number in spaces and tabs. JSON parsers ignore such a suffix, but
-- it makes identical jobs distinct members of a sorted set.
local function whitespace(n)
	local out = {}
	while n >= 1 do
		out[#out + 1] = n % 2 == 1 and '\t' or ' '
		n = math.floor(n / 2)
	end
	return table.concat(out)
end

-- schedule adds a body to the delay set, even if an identical one is there. wait and unit
-- are in microseconds, and the due time is rounded up to the unit. Returns the member and
-- its score, or nil and an error.
local function schedule(delay, body, now, wait, unit)
	local due = math.ceil((now + wait) / unit)
	local member, suffix = body, now
	while true do
		local added, err = try('ZADD', delay, 'NX', due, member)
		if err then
			return nil, err
		end
		if added == 1 then
			return member, due
		end
		member, suffix = body .. whitespace(suffix), suffix + 1
	end
end

-- wake_promoter leaves one expiring element in the wake-up list if member is due first.
-- Call it before adding another member: one with the same score may sort ahead.
local function wake_promoter(wakeup, delay, member, due)
	if try('ZRANK', delay, member) == 0 then
		try('DEL', wakeup)
		try('LPUSH', wakeup, due)
		try('PEXPIRE', wakeup, 60000)
	end
end

-- add_dead adds a dead letter. At the cap it fails, or moves the oldest entries to dropped.
-- Returns a result code of settle.lua and an error.
local function add_dead(dead, record, cap, drop, dropped)
	local size, len_error = try('LLEN', dead)
	if len_error then
		return 'E', len_error
	end
	if cap > 0 and size >= cap and not drop then
		return 'F'
	end
	local _, err = try('LPUSH', dead, record)
	if err then
		return 'E', err
	end
	-- The limit spreads the work over several calls after the cap was lowered.
	while cap > 0 and size >= cap and #dropped < 1000 do
		dropped[#dropped + 1] = try('RPOP', dead)
		size = size - 1
	end
	return '1'
end

-- decode returns the members of a JSON object, or an empty table.
local function decode(body)
	local ok, value = pcall(cjson.decode, body)
	if not ok then -- cjson rejects a byte order mark and unpaired surrogates
		body = string.gsub(string.gsub(body, '^\239\187\191', ''), '\\u[dD]', '\\u0')
		ok, value = pcall(cjson.decode, body)
	end
	return ok and type(value) == 'table' and value or {}
end

-- level_of returns a job's priority from 1 (critical) to 5 (low), by the rules of
-- core.ParsePriority. The default is 4 (normal).
local levels = {critical = 1, high = 2, medium = 3, normal = 4, low = 5}
local function level_of(body)
	if not string.find(body, '"priority"', 1, true) then
		return 4
	end
	local meta = decode(body).meta
	local priority = type(meta) == 'table' and meta.priority
	if type(priority) == 'string' then
		if levels[priority] then
			return levels[priority]
		end
		priority = string.match(priority, '^%-?%d[%d.eE+-]*$') and tonumber(priority)
	end
	if type(priority) ~= 'number' then
		return 4
	end
	for level, limit in ipairs({-12.5, -7.5, -2.5, 5}) do
		if priority <= limit then
			return level
		end
	end
	return 5
end

-- push_by_priority groups bodies by ready list, in order, and calls push once per group.
-- The lists start at KEYS[first]. routes is keyspace.Keys.ScriptRoutes.
local function push_by_priority(bodies, first, routes, push)
	if #routes == 1 then
		return push(KEYS[first + routes - 1], bodies)
	end
	local by_level, rule, other = string.match(routes, '^(%d+)([:/]?)(%d*)$')
	local parts = {}
	for _, body in ipairs(bodies) do
		local level = #by_level > 1 and level_of(body) or 1
		local list = tonumber(string.sub(by_level, level, level))
		if rule == ':' and string.find(body, ',"origin":{"route":', 1, true) then
			list = tonumber(other)
		elseif rule == '/' and not string.find(body, '"jobType"', 1, true) then
			list = tonumber(other)
		end
		parts[list] = parts[list] or {}
		table.insert(parts[list], body)
	end
	-- Fail with WRONGTYPE before any list changes.
	for list in pairs(parts) do
		local ready = KEYS[first + list - 1]
		redis.call('LLEN', ready)
	end
	for list, part in pairs(parts) do
		push(KEYS[first + list - 1], part)
	end
end
