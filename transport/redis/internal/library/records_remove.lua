-- The operations with which an application removes its recorded jobs.

-- unlist deletes a message from a ready list, and tells a concurrent erase_listed.lua of the shift.
local function unlist(list, body)
	if redis.call('LREM', list, -1, body) == 0 then
		return false
	end
	redis.call('HINCRBY', key('erasures'), 'listed', 1)
	redis.call('PEXPIRE', key('erasures'), 60000)
	return true
end

local function erase_filed(fields, entries)
	local names = {}
	for i, entry in ipairs(entries) do
		erase_entry(fields[i], entry)
		names[group_of(entry)] = true
	end
	for name in pairs(names) do
		repeat
			local has_more = close_gaps(key('erasures'), name)
		until not has_more
	end
end

-- mark_removed makes the worker that gets the message of a waiting job drop it.
local function mark_removed(id, token)
	local ttl = redis.call('PTTL', key('job', id))
	redis.call('SET', key('removed', token), 1, 'PX', whole(math.max(ttl, 1)))
end

-- Removes jobs, except those that are running or not in args.state. Returns {state, token, is_queued} for each.
-- is_queued is 1 if the host has filed, claimed or rewritten the message. It cannot run, and erase_messages finds it.
function operations.remove(args)
	local found = {}
	for i, id in ipairs(args.ids) do
		local state, is_queued = state_of(id), false
		local token, body, level = unpack(redis.call('HMGET', key('job', id), 'token', 'body', 'level'))
		if state ~= 'active' and state == (args.state or state) then
			is_queued = state == 'waiting' and redis.call('ZREM', key('delay'), body) == 0 and not unlist(ready_list(level or 'normal'), body)
			if is_queued then
				mark_removed(id, token)
			end
			forget(id)
		end
		found[i] = {state or 'unknown', token or '', is_queued and 1 or 0}
	end
	return found
end

-- The following three functions delete the matching messages of one page. They return the next position, or '0' at the end.
local function sweep_scheduled(position, matches)
	local next_position, page = unpack(redis.call('ZSCAN', key('delay'), position, 'COUNT', page_size))
	for at = 1, #page, 2 do
		if matches(page[at]) then
			redis.call('ZREM', key('delay'), page[at])
		end
	end
	return next_position
end

local function sweep_list(list, position, matches)
	local offset = tonumber(position)
	local page = redis.call('LRANGE', list, offset, offset + page_size - 1)
	for _, body in ipairs(page) do
		if matches(body) then
			unlist(list, body)
		else
			offset = offset + 1
		end
	end
	if #page == page_size and offset == 0 then
		return sweep_list(list, position, matches)
	end
	return #page == page_size and whole(offset) or '0'
end

local function sweep_filed(position, matches)
	local next_position, page = unpack(redis.call('HSCAN', keyed.jobs, position, 'COUNT', page_size))
	local fields, entries = {}, {}
	for at = 1, #page, 2 do
		if matches(body_of(page[at + 1])) then
			fields[#fields + 1] = page[at]
			entries[#entries + 1] = page[at + 1]
		end
	end
	erase_filed(fields, entries)
	return next_position
end

-- Searches one page of the queue for the messages of args.tokens, and deletes them. The pages follow the path of a job.
-- Returns {cursor for the next call or nil, {token…}}. A deletion can renumber filed jobs, so that a pass misses some.
function operations.erase_messages(args)
	local wanted, erased = {}, {}
	for _, token in ipairs(args.tokens) do
		wanted[token] = true
	end
	local function matches(body)
		local job = identify(decode(body))
		if not job or not wanted[job.token] then
			return false
		end
		erased[#erased + 1] = job.token
		return true
	end

	local place, position = unpack(args.cursor or {0, '0'})
	local lists = ready_lists()
	place = tonumber(place)
	if place == 0 then
		position = sweep_scheduled(position, matches)
	elseif lists[place] then
		position = sweep_list(lists[place], position, matches)
	else
		position = sweep_filed(position, matches)
	end
	for _, token in ipairs(erased) do
		redis.call('DEL', key('removed', token))
	end
	if position == '0' then
		place = place + 1
	end
	return {place <= #lists + 1 and {place, position}, erased}
end

-- Like erase_messages, for the dead letters from the oldest on. The retention removes the oldest, so the first page is small.
function operations.erase_dead_letters(args)
	local wanted, erased = {}, {}
	for _, token in ipairs(args.tokens) do
		wanted[token] = true
	end
	local passed, size = tonumber(args.cursor or 0), args.cursor and page_size or 4
	local letters = redis.call('LRANGE', key('dead'), -(passed + size), -(passed + 1))
	for _, letter in ipairs(reversed(letters)) do
		local job = identify(decode(letter).job)
		if job and wanted[job.token] then
			wanted[job.token] = nil
			erased[#erased + 1] = job.token
			redis.call('LREM', key('dead'), -1, letter)
		else
			passed = passed + 1
		end
	end
	return {#letters == size and passed, erased}
end

-- take_page deletes some waiting or delayed messages, and returns them.
local function take_page(kind)
	for _, list in ipairs(kind == 'waiting' and ready_lists() or {}) do
		local bodies = redis.call('RPOP', list, page_size)
		if bodies then
			return bodies
		end
	end
	-- From the back, because a retry that stays at the front of its key would keep a gap open.
	local query = {kind = kind, limit = page_size, forwards = false}
	local bodies = scheduled_bodies(query)
	if #bodies > 0 then
		call_all('ZREM', key('delay'), bodies)
		return bodies
	end
	local fields, entries = find_filed(query)
	erase_filed(fields, entries)
	for i, entry in ipairs(entries) do
		bodies[i] = body_of(entry)
	end
	return bodies
end

-- remove_claimed removes the jobs that a host has fetched and not started.
local function remove_claimed(includes_delayed)
	for _, body in ipairs(claimed_bodies()) do
		local job = recorded_job(body)
		if job then
			local state, due = unpack(redis.call('HMGET', key('job', job.id), 'state', 'dueAt'))
			if state == 'waiting' and (includes_delayed or tonumber(due) <= now) then
				mark_removed(job.id, job.token)
				forget(job.id)
			end
		end
	end
end

-- Removes a page of the waiting jobs, and with args.delayed of the delayed ones. Returns 0 once none is left.
function operations.drain(args)
	local bodies = take_page('waiting')
	if #bodies == 0 and args.delayed then
		bodies = take_page('delayed')
	end
	for _, body in ipairs(bodies) do
		local job = recorded_job(body)
		if job then
			forget(job.id)
		end
	end
	if #bodies == 0 then
		remove_claimed(args.delayed)
	end
	return #bodies
end
