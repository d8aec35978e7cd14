-- Replaces the first entry of an ordering key if it equals old, and if a given job has returned there.
-- KEYS keys…   ARGV group job_id old new   Returns that job's entry afterwards, or ''.
local name = ARGV[1]
if redis.call('HMGET', keyed.held, name)[1] ~= ARGV[2] or is_in_flight(name) then
	return ''
end
local field = name .. ' ' .. load_groups({name})[1].first
local entry = redis.call('HMGET', keyed.jobs, field)[1]
if entry == ARGV[3] then
	entry = ARGV[4]
	redis.call('HSET', keyed.jobs, field, entry)
end
return entry or ''
