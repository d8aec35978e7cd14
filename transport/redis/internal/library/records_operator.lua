-- The operations with which the driver keeps the records true while an operator or a host changes a queue.

-- Stores messages, each with its record. The values are (body level delay_ms)….
-- A message for another processor gets no record, because no run would end that.
function operations.publish(args)
	for at = first_value, #ARGV, 3 do
		local message = {body = ARGV[at], level = ARGV[at + 1], delay = tonumber(ARGV[at + 2])}
		local due = push_message(message)
		local job = identify(decode(message.body))
		if job and job.queue == args.queue then
			-- The replacement of a waiting job keeps its attempts, data and log.
			if redis.call('HGET', key('job', job.id), 'state') ~= 'waiting' then
				delete(job.id)
				redis.call('HSET', key('job', job.id), 'attemptsMade', job.attempts_made)
			end
			message.id = job.id
			message.token = job.token
			record_waiting(message, due)
		end
	end
	return 1
end

-- Records the dead letters that have come from another queue. The values are (body error time_ms)….
function operations.add_failed(args)
	for at = first_value, #ARGV, 3 do
		local body, reason, time = unpack(ARGV, at, at + 2)
		local job = identify(decode(body))
		if job and job.queue == args.queue and not state_of(job.id) then
			redis.call('HSET', key('job', job.id), 'state', 'failed', 'token', job.token, 'body', body, 'timestamp', time,
				'attemptsMade', job.attempts_made + 1, 'failedReason', cjson.encode(reason), 'finishedOn', time)
			redis.call('ZADD', key('failed'), time, job.id)
		end
	end
	return 1
end

-- Ends the records of the jobs that a host makes dead letters, unless a worker has. The values are (body error)….
function operations.fail()
	for at = first_value, #ARGV, 2 do
		local job = identify(decode(ARGV[at]))
		local state, token
		if job then
			state, token = unpack(redis.call('HMGET', key('job', job.id), 'state', 'token'))
		end
		if state and token == job.token and not is_finished(state) then
			redis.call('HSET', key('job', job.id), 'state', 'failed', 'failedReason', cjson.encode(ARGV[at + 1]), 'finishedOn', now)
			redis.call('PERSIST', key('job', job.id))
			redis.call('PERSIST', key('log', job.id))
			redis.call('ZADD', key('failed'), now, job.id)
			free_deduplication(job.id)
		end
	end
	return 1
end

-- Returns the envelopes in the records of some jobs. The values are their ids.
function operations.envelopes()
	local bodies = {}
	for at = first_value, #ARGV do
		bodies[#bodies + 1] = redis.call('HGET', key('job', ARGV[at]), 'body') or nil
	end
	return bodies
end

-- Deletes the records of some messages. The values are their bodies.
function operations.forget()
	for at = first_value, #ARGV do
		local job = recorded_job(ARGV[at])
		if job then
			forget(job.id)
		end
	end
	return 1
end

-- Like forget, but a job that has been running keeps its record until its id is added again.
function operations.cancel()
	for at = first_value, #ARGV do
		local job = recorded_job(ARGV[at])
		local state = job and redis.call('HGET', key('job', job.id), 'state')
		if state == 'waiting' then
			forget(job.id)
		elseif state then
			free_deduplication(job.id)
			redis.call('HSET', key('job', job.id), 'cancelled', 1)
		end
	end
	return 1
end
