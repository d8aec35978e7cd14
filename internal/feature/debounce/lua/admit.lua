-- Decides about a delivered job, and confirms it, since its delivery shows that the broker has it.
-- The reply is S and the id of the job that supersedes it, R if a copy of its publish has succeeded,
-- or the number that its run counts as: that of the latest copy of its publish.
-- @include record
local number, itsPublish, id = ...
number, itsPublish = tonumber(number), tonumber(itsPublish)
if number == 0 then return '0' end

-- A job that arrives before one that was published this much earlier takes that one's place as
-- older. The broker may have lost the earlier job, and the burst would then never get a run.
local OVERTAKING_TIME = 60e6

confirm(number, itsPublish, id)
if older > 0 and number - older > OVERTAKING_TIME and not running() then older = number end
save()

local isCopy = itsPublish ~= 0 and itsPublish == publish
if isCopy and succeeded == latest then return 'R' end
if isCopy then number = latest end
-- A republished job has lost its publishId, and may have the number of an earlier copy.
local mayBeCopy = itsPublish == 0 and publish ~= 0 and id == latestID
if mayBeCopy or number == latest or number == older or number == newer then return decimal(number) end
return 'S' .. latestID
