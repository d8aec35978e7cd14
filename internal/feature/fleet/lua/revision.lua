-- Replies with the revision of the latest change; see settings.lua.
return redis.call('HGET', key, 'revision')
