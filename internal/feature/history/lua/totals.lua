-- Replies with the joined totals of the buckets with the given suffixes. It replies "," if they are
-- empty although a host samples the process.
-- @keys :sampled
local text = ''
for _, suffix in ipairs({...}) do
  text = text .. (redis.call('HGET', key .. suffix, 'total') or '')
end
if text == '' and redis.call('GET', key .. ':sampled') then return ',' end
return text
