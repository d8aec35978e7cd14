-- Deletes the checkpoint of a job that has ended.
redis.call('DEL', key)
return ''
