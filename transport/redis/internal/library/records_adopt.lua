-- The operations with which the library takes over the jobs of BullMQ. The set PREFIX:moved:{QUEUE} has a receipt
-- for each job, so that a move which was killed repeats none that has run since and left no record.

-- Adds args.job with the fields and the log lines of its earlier attempts, unless args.receipt exists.
-- Returns 0 if another job holds the id or the deduplication id.
function operations.adopt(args)
	local job = args.job
	redis.call('PERSIST', key('moved'))
	if redis.call('SISMEMBER', key('moved'), args.receipt) == 1 then
		return 1
	end
	operations.add({jobs = {job}})
	if redis.call('HGET', key('job', job.id), 'token') ~= job.token then
		return 0
	end
	redis.call('SADD', key('moved'), args.receipt)
	redis.call('HSET', key('job', job.id), unpack(args.fields))
	for _, line in ipairs(args.lines) do
		redis.call('RPUSH', key('log', job.id), line)
	end
	expire(job.id, job.delay)
	return 1
end

-- Keeps the receipts for a day, because a second move may still be running.
function operations.end_adoption()
	return redis.call('EXPIRE', key('moved'), 24 * 3600)
end
