-- Lists due ids and postpones them, so that several hosts share the work.
local due = KEYS[1]
local now, retryAt, limit = unpack(ARGV)

local ids = redis.call('ZRANGEBYSCORE', due, '-inf', now, 'LIMIT', 0, limit)
if #ids > 0 then
  redis.call('ZREM', due, '') -- for a full server; see commit.lua
  local members = {}
  for i, id in ipairs(ids) do
    members[2 * i - 1] = retryAt
    members[2 * i] = id
  end
  redis.call('ZADD', due, unpack(members))
end
return ids
