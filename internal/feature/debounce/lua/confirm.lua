-- Records that the broker has a job.
-- @include record
-- @each
load(key, redis.call('GET', key))
local number, itsPublish, id = ...
confirm(tonumber(number), tonumber(itsPublish), id)
save()
return ''
