// The Lua scripts that change a queue and the records of its jobs in one step.
//
// The host owns the ready lists, the delay set, the processing lists and the dead letters. The scripts
// add these keys, which hold what BullMQ's API can read back:
//
//   PREFIX:job:{QUEUE}:ID         hash        the record: envelope, state, attempts, progress and result
//   PREFIX:log:{QUEUE}:ID         list        the lines of job.log
//   PREFIX:completed:{QUEUE}      sorted set  the ids by the time of their end; likewise failed
//   PREFIX:dedup:{QUEUE}:KEY      string      the id of the job that holds a deduplication id
//   PREFIX:removed:{QUEUE}:TOKEN  string      marks a removed job that could not be taken off the queue
//
// A token identifies one publish of an id. The record of an unfinished job expires 30 days after the
// job is due, and that of a finished one follows removeOnComplete or removeOnFail.
"use strict";

// KEYS[1] selects the slot of a Cluster. ARGV has the prefix, the queue's hash tag and the arguments as JSON.
const prelude = `
local args = cjson.decode(ARGV[3])
local time = redis.call('TIME')
local now = math.floor((time[1] * 1000000 + time[2]) / 1000)
local unfinished_ms = 30 * 24 * 3600 * 1000

local function key(kind, name)
  return ARGV[1] .. ':' .. kind .. ':' .. ARGV[2] .. (name and ':' .. name or '')
end

local function ready_list(level)
  return key('ready', level ~= 'normal' and level or nil)
end

local ready_lists = {}
for i, level in ipairs({'critical', 'high', 'medium', 'normal', 'low'}) do
  ready_lists[i] = ready_list(level)
end

-- With ordering: key or fair_by, the host moves the waiting jobs to this hash.
local filed_jobs = key('ready', 'keys:jobs')

local function is_finished(state)
  return state == 'completed' or state == 'failed'
end

local function delete(id)
  redis.call('DEL', key('job', id), key('log', id))
  redis.call('ZREM', key('completed'), id)
  redis.call('ZREM', key('failed'), id)
end

local function expire(id, delay)
  local ms = string.format('%d', delay + unfinished_ms)
  redis.call('PEXPIRE', key('job', id), ms)
  redis.call('PEXPIRE', key('log', id), ms)
end

local function count_claimed()
  local count = 0
  for _, worker in ipairs(redis.call('SMEMBERS', key('members'))) do
    count = count + redis.call('LLEN', key('processing', worker))
  end
  return count
end

-- A job can leave its queue without a worker, for example by "consumer empty". The record of an
-- unfinished job is therefore dropped once the queue is seen empty.
local function state_of(id)
  local state = redis.call('HGET', key('job', id), 'state')
  if not state or is_finished(state) then return state end
  if redis.call('EXISTS', key('delay'), filed_jobs, unpack(ready_lists)) > 0 or count_claimed() > 0 then return state end
  delete(id)
  return false
end

local function ring(values)
  redis.call('DEL', key('bell'))
  for _, value in ipairs(values) do redis.call('LPUSH', key('bell'), value) end
  redis.call('PEXPIRE', key('bell'), 60000)
end

-- The host is woken for a new earliest job.
local function schedule(body, due)
  redis.call('ZADD', key('delay'), due, body)
  if redis.call('ZRANK', key('delay'), body) == 0 then ring({due}) end
end

local function enqueue(job)
  local due = now + job.delay
  if job.delay > 0 then
    due = due + 1
    schedule(job.body, due)
  else
    redis.call(job.lifo and 'RPUSH' or 'LPUSH', ready_list(job.level), job.body)
  end
  redis.call('HSET', key('job', job.id), 'state', 'waiting', 'token', job.token, 'body', job.body, 'level', job.level, 'dueAt', due)
  redis.call('HSETNX', key('job', job.id), 'timestamp', now)
  expire(job.id, job.delay)
end
`;

// Returns each job's id, or the id of the job that it duplicates.
const add = `
local function holder_of(job)
  if state_of(job.id) then return job.id end
  local holder = job.dedup and redis.call('GET', key('dedup', job.dedup))
  if not holder or job.dedupMs then return holder end
  local state = state_of(holder)
  return state and not is_finished(state) and holder
end

local ids = {}
for i, job in ipairs(args.jobs) do
  local holder = holder_of(job)
  ids[i] = holder or job.id
  if not holder then
    enqueue(job)
    if job.dedup then
      redis.call('SET', key('dedup', job.dedup), job.id, 'PX', job.dedupMs or string.format('%d', job.delay + unfinished_ms))
      if not job.dedupMs then redis.call('HSET', key('job', job.id), 'dedup', job.dedup) end
    end
  end
end
return ids`;

// Returns the server's time and the record of each id.
const read = `
local records = {}
for i, id in ipairs(args.ids) do
  records[i] = state_of(id) and redis.call('HGETALL', key('job', id)) or {}
end
return {now, records}`;

// Returns "removed", "paused", "unknown" if it needs the body for a new record, or the record's counters.
// The DEL comes first because a server with full memory lets a script go on that has already written.
const start = `
if redis.call('DEL', key('removed', args.token)) == 1 then return 'removed' end
if redis.call('EXISTS', key('paused')) == 1 then return 'paused' end
local record = key('job', args.id)
local state, token, run = unpack(redis.call('HMGET', record, 'state', 'token', 'run'))
if token ~= args.token or is_finished(state) then
  if not args.body then return 'unknown' end
  delete(args.id)
  redis.call('HSET', record, 'token', args.token, 'body', args.body, 'timestamp', now)
  state = 'waiting'
end
if run ~= args.run then
  if state == 'active' then redis.call('HINCRBY', record, 'stalledCounter', 1) end
  redis.call('HINCRBY', record, 'attemptsStarted', 1)
  redis.call('HSET', record, 'state', 'active', 'run', args.run, 'processedOn', now)
  expire(args.id, 0)
end
local fields = {'wasActive', run ~= args.run and state == 'active' and '1' or ''}
for _, name in ipairs(redis.call('HKEYS', record)) do
  if name ~= 'body' then
    table.insert(fields, name)
    table.insert(fields, redis.call('HGET', record, name))
  end
end
return fields`;

// Stores the end of a run. Returns the tokens of the earlier jobs that the retention has removed.
const finish = `
local record = key('job', args.id)
if redis.call('HGET', record, 'run') ~= args.run then return {} end
redis.call('PERSIST', record)
redis.call('HSET', record, 'state', args.state, unpack(args.fields))
if args.state == 'waiting' then
  redis.call('HSET', record, 'dueAt', now + args.delay)
  expire(args.id, args.delay)
  return {}
end

local dedup = redis.call('HGET', record, 'dedup')
if dedup and redis.call('GET', key('dedup', dedup)) == args.id then redis.call('DEL', key('dedup', dedup)) end
if args.keep.count == 0 then
  delete(args.id)
  return {}
end
local finished = key(args.state)
redis.call('PERSIST', key('log', args.id))
redis.call('ZADD', finished, string.format('%.3f', now + time[2] % 1000 / 1000), args.id)

local surplus = args.keep.count and redis.call('ZCARD', finished) - args.keep.count or 0
local outdated = args.keep.age and redis.call('ZCOUNT', finished, '-inf', now - args.keep.age * 1000) or 0
local count = math.min(math.max(surplus, outdated), args.keep.limit or 1000)
local tokens = {}
if count < 1 then return tokens end
for _, id in ipairs(redis.call('ZRANGE', finished, 0, count - 1)) do
  table.insert(tokens, redis.call('HGET', key('job', id), 'token') or '')
  delete(id)
end
return tokens`;

// Sets a field of a record. Returns 0 if there is no record.
const update = `
if redis.call('EXISTS', key('job', args.id)) == 0 then return 0 end
redis.call('HSET', key('job', args.id), args.field, args.value)
return 1`;

// Returns the number of lines, or 0 if there is no record.
const log = `
local ttl = redis.call('PTTL', key('job', args.id))
if ttl == -2 then return 0 end
local lines = key('log', args.id)
redis.call('RPUSH', lines, args.line)
if args.keep then redis.call('LTRIM', lines, -args.keep, -1) end
if ttl > 0 then redis.call('PEXPIRE', lines, string.format('%d', ttl)) end
return redis.call('LLEN', lines)`;

// Returns the state and the token of each job. A running job stays, and so does one that is not in args.state.
// The host rewrites the body of a retry, and may have claimed the job. The worker then finds the marker.
const remove = `
local found = {}
for i, id in ipairs(args.ids) do
  local state = state_of(id)
  local token, body, level = unpack(redis.call('HMGET', key('job', id), 'token', 'body', 'level'))
  found[i] = {state or 'unknown', token or ''}
  if state ~= 'active' and state == (args.state or state) then
    local is_queued = state == 'waiting' and redis.call('ZREM', key('delay'), body) == 0
    if is_queued and redis.call('LREM', ready_list(level or 'normal'), -1, body) == 0 then
      local ttl = redis.call('PTTL', key('job', id))
      redis.call('SET', key('removed', token), 1, 'PX', string.format('%d', math.max(ttl, 1)))
    end
    delete(id)
  end
end
return found`;

// Removes up to 500 waiting jobs, and returns their number.
const drain = `
local bodies = {}
for _, list in ipairs(ready_lists) do
  for _, body in ipairs(#bodies < 500 and redis.call('RPOP', list, 500 - #bodies) or {}) do table.insert(bodies, body) end
end
for _, body in ipairs(redis.call('ZRANGEBYSCORE', key('delay'), '-inf', args.delayed and '+inf' or now, 'LIMIT', 0, 500 - #bodies)) do
  redis.call('ZREM', key('delay'), body)
  table.insert(bodies, body)
end
for _, body in ipairs(bodies) do
  local valid, job = pcall(cjson.decode, body)
  if valid and type(job) == 'table' and type(job.jobId) == 'string' then delete(job.jobId) end
end
return #bodies`;

// Returns 0 unless the job waits for its first run in the delay set.
const reschedule = `
local body = redis.call('HGET', key('job', args.id), 'body')
if not body or not redis.call('ZSCORE', key('delay'), body) then return 0 end
schedule(body, now + args.delay)
redis.call('HSET', key('job', args.id), 'dueAt', now + args.delay)
expire(args.id, args.delay)
return 1`;

// Queues a finished job again. Returns its former token, or nil if it is in another state.
const retry = `
local record = key('job', args.job.id)
local state, token = unpack(redis.call('HMGET', record, 'state', 'token'))
if state ~= args.state then return false end
redis.call('ZREM', key(state), args.job.id)
redis.call('HDEL', record, 'failedReason', 'finishedOn', 'processedOn', 'returnvalue', 'stalledCounter', unpack(args.reset))
enqueue(args.job)
return token`;

// Workers notice the change through the wake-up list.
const pause = `
if args.paused then redis.call('SET', key('paused'), 1) else redis.call('DEL', key('paused')) end
local wakeups = {}
for i = 1, redis.call('ZCARD', key('consumers')) do wakeups[i] = 0 end
if #wakeups > 0 then ring(wakeups) end
return 1`;

// A job that is due counts as waiting, also while no host moves it to a ready list.
const count = `
local counts = {
  paused = redis.call('EXISTS', key('paused')),
  active = count_claimed(),
  due = redis.call('ZCOUNT', key('delay'), '-inf', now) + redis.call('HLEN', filed_jobs),
  delayed = redis.call('ZCOUNT', key('delay'), now + 1, '+inf'),
  completed = redis.call('ZCARD', key('completed')),
  failed = redis.call('ZCARD', key('failed')),
  ready = {},
}
for i, list in ipairs(ready_lists) do counts.ready[i] = redis.call('LLEN', list) end
return cjson.encode(counts)`;

// Returns the bodies of up to args.limit unfinished jobs of one kind. A negative limit means all.
const list = `
local bodies = {}
local function append(more)
  for _, body in ipairs(more) do table.insert(bodies, body) end
end
local function append_list(name)
  if not args.oldestFirst then return append(redis.call('LRANGE', name, 0, args.limit < 0 and -1 or args.limit - 1)) end
  local newest_first = redis.call('LRANGE', name, args.limit < 0 and 0 or -args.limit, -1)
  for i = #newest_first, 1, -1 do table.insert(bodies, newest_first[i]) end
end
local function append_delayed(from, to)
  if args.oldestFirst then return append(redis.call('ZRANGEBYSCORE', key('delay'), from, to, 'LIMIT', 0, args.limit)) end
  append(redis.call('ZREVRANGEBYSCORE', key('delay'), to, from, 'LIMIT', 0, args.limit))
end

if args.kind == 'delayed' then append_delayed(now + 1, '+inf') end
if args.kind == 'active' then
  for _, worker in ipairs(redis.call('SMEMBERS', key('members'))) do append_list(key('processing', worker)) end
end
for _, level in ipairs(args.levels) do append_list(ready_list(level)) end
if args.kind == 'waiting' then append_delayed('-inf', now) end
return bodies`;

const bodies = { add, count, drain, finish, list, log, pause, read, remove, reschedule, retry, start, update };

/** @typedef {keyof typeof bodies} ScriptName */

exports.scripts = Object.entries(bodies).map(([name, body]) => ({ name, lua: prelude + body }));
