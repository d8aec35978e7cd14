-- Settles a batch of jobs. The call's sequence number and reply are stored, so a repeated
-- call returns the same reply and changes nothing.
-- KEYS leases processing sequence crashes delay wakeup dead dead_raw ready… [fence]
-- ARGV id number acks max_len drop_oldest(0|1) unit(µs), then `acks` bodies that are only
--      removed (oldest first), then for each other job: op body next arg
-- op removes body and stores next:
--   d nowhere                         w in the delay set, due in arg µs
--   r at the back of ready list arg   x in dead, or in dead_raw if arg is 1
--   b at the front of ready list arg  i in processing (isolate)
--   The suffix + clears the body's crash count, and > moves it to next.
-- In a keyed queue, KEYS end with those of keys.lua and each body is an entry. A last argument q means that
-- the caller claims next, so that other workers need no signal. These ops replace b, and rest the key for arg µs:
--   f at the front of its group   h the same, as a hold   H as a hold that blocks the key
--   The job's id follows the suffix of h and H.
-- Returns 'LOST' without a lease, or {codes, error, dropped dead letter…} with a code per job:
--   1 settled, 0 not in processing, F dead-letter list full, E a command failed
local leases, processing, sequence, crashes = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local delay, wakeup, dead, ready = KEYS[5], KEYS[6], 7, 8 -- dead and ready are offsets into KEYS
local number, acks, cap, drop = tonumber(ARGV[2]), tonumber(ARGV[3]), tonumber(ARGV[4]), ARGV[5] == '1'
local unit, first = tonumber(ARGV[6]), 7

if not redis.call('ZSCORE', leases, ARGV[1]) then
	return 'LOST'
end
local last = redis.call('GET', sequence)
if last then
	local n, reply = string.match(last, '^(%d+) (.*)$')
	if tonumber(n) >= number then
		-- Newer servers WAIT only for the connection's own writes, so a repeat must write
		-- too. The LTRIM allows the SET above maxmemory.
		try('LTRIM', processing, 0, -1)
		redis.call('SET', sequence, last)
		return cjson.decode(reply)
	end
end

-- The first write is always a removal from processing. So the script fails early with WRONGTYPE,
-- and continues above maxmemory; see claim.lua.
local codes, last_error, dropped = {}, '', {}

local ended, returned = {}, 0

-- One LTRIM removes the finished jobs at the tail of the list.
local trimmed = 0
if acks > 1 and #ARGV[first] < 8192 then -- reading large bodies costs more than LREM
	local held, argv = redis.call('LRANGE', processing, -acks, -1), ARGV
	local size = #held
	while trimmed < size and held[size - trimmed] == argv[first + trimmed] do
		trimmed = trimmed + 1
	end
	if trimmed > 0 then
		redis.call('LTRIM', processing, 0, -trimmed - 1)
		codes[1] = string.rep('1', trimmed)
	end
end
for i = trimmed + 1, acks do
	-- Remove only the oldest match: an identical job may still be running.
	codes[#codes + 1] = redis.call('LREM', processing, -1, ARGV[first + i - 1]) == 1 and '1' or '0'
end
if keyed then
	local ack_codes = table.concat(codes)
	for i = 1, acks do
		ended[#ended + 1] = string.byte(ack_codes, i) == 49 and ARGV[first + i - 1] or nil
	end
end

local now, earliest
local function push(command, key, body)
	local _, err = try(command, key, body)
	return err and 'E' or '1', err
end
-- Each function returns a result code and an error.
local store = {
	d = function() return '1' end,
	r = function(next, list) return push('LPUSH', KEYS[ready + list], next) end,
	b = function(next, list) return push('RPUSH', KEYS[ready + list], next) end,
	i = function(next) return push('LPUSH', processing, next) end,
	x = function(record, raw) return add_dead(KEYS[dead + raw], record, cap, drop, dropped) end,
	w = function(next, wait)
		now = now or micros()
		local member, due = schedule(delay, next, now, wait, unit)
		if not member then
			return 'E', due
		end
		if not earliest or due < earliest then
			earliest = due
			wake_promoter(wakeup, delay, member, due)
		end
		return '1'
	end,
}

local function put_back(next, rest)
	keyed.put_back(ARGV[1], next, rest)
	returned = returned + 1
	return '1'
end
store.f, store.h, store.H = put_back, put_back, put_back

local function settle(op, body, next, arg)
	local action, count_action = string.sub(op, 1, 1), string.sub(op, 2, 2)
	if redis.call('LREM', processing, -1, body) == 0 then
		return '0'
	end
	-- An error between the removal and the store must not abort the script.
	local ok, code, err = pcall(store[action], next, arg)
	if not ok then
		code, err = 'E', tostring(code)
	end
	if code ~= '1' then
		redis.call('RPUSH', processing, body)
		last_error = err or last_error
		return code
	end
	if action == 'h' or action == 'H' then
		keyed.hold(next, string.sub(op, 3), action == 'H')
	elseif keyed and action ~= 'f' and action ~= 'i' then
		ended[#ended + 1] = body
	end
	if count_action ~= '' then
		local sha = redis.sha1hex(body)
		local count = count_action == '>' and try('HGET', crashes, sha)
		if count then -- before HDEL: an emptied hash would lose its TTL
			try('HSET', crashes, redis.sha1hex(next), count)
		end
		try('HDEL', crashes, sha)
	end
	return '1'
end

local at = first + acks
while at < #ARGV do
	codes[#codes + 1] = settle(ARGV[at], ARGV[at + 1], ARGV[at + 2], tonumber(ARGV[at + 3]))
	at = at + 4
end

if keyed and keyed.advance(ARGV[1], ended) + returned > 0 and ARGV[at] ~= 'q' then
	keyed.send_signal()
end

local reply = {table.concat(codes), last_error, unpack(dropped)}
redis.call('SET', sequence, ARGV[2] .. ' ' .. cjson.encode(reply))
return reply
