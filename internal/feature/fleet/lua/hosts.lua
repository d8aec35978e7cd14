-- Replies with the time, the start and end of the latest gap, and all heartbeats.
-- @include contact
local all = redis.call('HGETALL', key)
local reply = {stamp, contact()}
for i = 2, #all, 2 do reply[#reply + 1] = all[i] end
return reply
