-- The records of the NestJS module, which hold what BullMQ's API can read back:
--
--   PREFIX:job:{QUEUE}:ID         hash        the record: envelope, state, attempts, progress and result
--   PREFIX:log:{QUEUE}:ID         list        the lines of job.log
--   PREFIX:completed:{QUEUE}      sorted set  the ids by the time of their end; likewise failed
--   PREFIX:dedup:{QUEUE}:KEY      string      the id of the job that holds a deduplication id
--   PREFIX:removed:{QUEUE}:TOKEN  string      marks a removed job whose message may still reach a worker
--
-- A token identifies one publish of an id. The record of an unfinished job expires 30 days after the
-- job is due, and that of a finished one follows removeOnComplete or removeOnFail.
local unfinished_ms = 30 * 24 * 3600 * 1000

local function is_finished(state)
	return state == 'completed' or state == 'failed'
end

-- identify takes a decoded envelope. It returns nil for any other value.
local function identify(job)
	if type(job) ~= 'table' or type(job.jobId) ~= 'string' then
		return nil
	end
	local meta = type(job.meta) == 'table' and job.meta or {}
	local publish = meta.publishId or meta.trackingRev or ''
	local options = type(meta.bullOptions) == 'table' and meta.bullOptions or {}
	return {
		id = job.jobId,
		token = job.jobId .. ':' .. (type(publish) == 'number' and whole(publish) or tostring(publish)),
		replays = tonumber(meta.replayed) or 0,
		attempts_made = (tonumber(job.attempt) or 1) - 1,
		priority = tonumber(options.priority) or 0,
		queue = meta.bullQueue,
	}
end

-- recorded_job identifies a message, unless the record of its id is missing or describes another publish.
local function recorded_job(body)
	local job = identify(decode(body))
	local stored = job and redis.call('HGET', key('job', job.id), 'body')
	if stored == body then
		return job
	end
	local recorded = stored and identify(decode(stored))
	return recorded and recorded.token == job.token and recorded.replays == job.replays and job
end

local function free_deduplication(id)
	local dedup = redis.call('HGET', key('job', id), 'dedup')
	if dedup and redis.call('GET', key('dedup', dedup)) == id then
		redis.call('DEL', key('dedup', dedup))
	end
end

local function delete(id)
	redis.call('DEL', key('job', id), key('log', id))
	redis.call('ZREM', key('completed'), id)
	redis.call('ZREM', key('failed'), id)
end

-- forget deletes the record of a job that will not run.
local function forget(id)
	free_deduplication(id)
	delete(id)
end

local function expire(id, delay)
	redis.call('PEXPIRE', key('job', id), whole(delay + unfinished_ms))
	redis.call('PEXPIRE', key('log', id), whole(delay + unfinished_ms))
end

-- A job can leave its queue unrecorded, for example through a host without the library. The record of an
-- unfinished job is therefore dropped once the queue is seen empty.
local function state_of(id)
	local state = redis.call('HGET', key('job', id), 'state')
	if not state or is_finished(state) then
		return state
	end
	if redis.call('EXISTS', key('delay'), keyed.jobs, unpack(ready_lists())) > 0 or count_claimed() > 0 then
		return state
	end
	delete(id)
	return false
end

-- insert_by_priority puts a job behind those of a ready list whose priority is not a greater number.
local function insert_by_priority(list, job)
	local low, high = 0, redis.call('LLEN', list)
	local size, follower = high, nil
	while low < high do
		local middle = math.floor((low + high) / 2)
		local body = redis.call('LINDEX', list, middle)
		local other = identify(decode(body))
		if other and other.priority > job.priority then
			low, follower = middle + 1, body
		else
			high = middle
		end
	end
	if low == size then
		redis.call('RPUSH', list, job.body)
	elseif follower then
		redis.call('LINSERT', list, 'AFTER', follower, job.body)
	else
		redis.call('LPUSH', list, job.body)
	end
end

-- push_message stores the message of a job, and returns its due time.
local function push_message(job)
	if job.delay > 0 then
		local member, due = schedule(key('delay'), job.body, now_us, job.delay * 1000, 1000)
		if not member then
			error({err = due})
		end
		wake_promoter(key('bell'), key('delay'), member, due)
		return due
	end
	if job.priority then
		insert_by_priority(ready_list(job.level), job)
	else
		redis.call(job.lifo and 'RPUSH' or 'LPUSH', ready_list(job.level), job.body)
	end
	return now
end

local function record_waiting(job, due)
	redis.call('HSET', key('job', job.id), 'state', 'waiting', 'token', job.token, 'body', job.body, 'level', job.level, 'dueAt', due)
	redis.call('HSETNX', key('job', job.id), 'timestamp', now)
	expire(job.id, job.delay)
end
