-- Replies with the bodies of the entries that are not too old.
-- @keys :order
local retention = ...
local ids = redis.call('ZRANGE', key .. ':order', string.format('(%.0f', now() - retention * 1000), '+inf', 'BYSCORE')
if #ids == 0 then return '' end
return redis.call('HMGET', key, unpack(ids))
