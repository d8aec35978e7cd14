-- Makes a write that needs memory, and leaves no data behind.
set(key, '', 'PX', 1)
redis.call('DEL', key)
return ''
