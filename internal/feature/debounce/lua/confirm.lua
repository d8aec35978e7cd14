-- Records that the broker has a job.
-- @include record
local number, itsPublish, id = ...
confirm(tonumber(number), tonumber(itsPublish), id)
save()
return ''
