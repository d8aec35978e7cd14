-- Deletes a schedule if it still has the expected revision.
-- @include catalog
local name, expected, shard = ...
local p = decode(redis.call('HGET', progress, name))
if p and p.revision ~= expected then return 'conflict' end
leave(shard, name)
for _, hash in ipairs({summaries, contents, progress}) do redis.call('HDEL', hash, name) end
redis.call('ZREM', names, name)
if redis.call('ZCARD', names) == 0 then redis.call('DEL', key, sequence) end
return 'ok'
