-- Decides about a delivered job, and leases its key if it may run. The reply is S and the id of the job
-- that supersedes it, R if a copy of its publish has succeeded, W if another job has the lease, or the
-- number that its run counts as: that of the latest copy of its publish.
-- @include record
local leaseMillis = shared()

-- A job that arrives before one that was published this much earlier takes that one's place as
-- older. The broker may have lost the earlier job, and the burst would then never get a run.
local OVERTAKING_TIME = 60e6

-- lease stores what state.Acquire would for the owner NUMBER/TOKEN.
local function lease(name, number, token)
  local run, leased = name .. ':run', 'L' .. number .. '/' .. token
  if set(run, leased, 'NX', 'PX', leaseMillis) then return number end
  if redis.call('GET', run) ~= leased then return 'W' end
  set(run, leased, 'PX', leaseMillis)
  return number
end

-- @each
local number, itsPublish, id, token = ...
if number == '0' then return lease(key, number, token) end

-- Most jobs are the latest of their key, with no publishId and no earlier burst. That needs no numbers.
local stored = redis.call('GET', key)
if stored and stored:match('^%d+ (%d+) 0 %d+ %d+ %d+ %d+ 0 ') == number then return lease(key, number, token) end

load(key, stored)
number, itsPublish = tonumber(number), tonumber(itsPublish)
confirm(number, itsPublish, id) -- the delivery shows that the broker has the job
if older > 0 and number - older > OVERTAKING_TIME and not running() then older = number end
save()

local isCopy = itsPublish ~= 0 and itsPublish == publish
if isCopy and succeeded == latest then return 'R' end
if isCopy then number = latest end
-- A republished job has lost its publishId, and may have the number of an earlier copy.
local mayBeCopy = itsPublish == 0 and publish ~= 0 and id == latestID
if mayBeCopy or number == latest or number == older or number == newer then return lease(key, decimal(number), token) end
return 'S' .. latestID
