-- Returns a job that BLMOVE has just moved to the front of its list, if a job of a higher priority is ready.
-- KEYS processing ready higher…   ARGV body   Returns 1 if the consumer keeps the job, and otherwise 0.
if redis.call('EXISTS', unpack(KEYS, 3)) == 0 then
	return 1
end
-- LREM comes first, because Redis lets a script that has written continue above maxmemory.
if redis.call('LREM', KEYS[1], 1, ARGV[1]) == 1 then
	redis.call('RPUSH', KEYS[2], ARGV[1])
end
return 0
