-- Uses every command on strings, and leaves no data behind.
now()
redis.call('GET', key)
set(key, '', 'PX', 1)
redis.call('DEL', key)
return ''
