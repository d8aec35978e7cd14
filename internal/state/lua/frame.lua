-- Wraps every script of the state store. script.go describes what a script may use.
--
-- KEYS starts with the main key of each call, and continues with the other keys that the calls use.
-- ARGV has the overdraft flag, the number of calls, the number of shared arguments, those, and then
-- equally many arguments for each call.
local overdraft, calls, sharedEnd = ARGV[1] == '1', tonumber(ARGV[2]), 3 + ARGV[3]
local redis, type, unpack, KEYS, ARGV = redis, type, unpack, KEYS, ARGV -- locals are faster

local function shared() return unpack(ARGV, 4, sharedEnd) end

local clock
local function now()
  if not clock then
    local time = redis.call('TIME')
    clock = time[1] * 1e6 + time[2]
  end
  return clock
end

local function isError(reply) return type(reply) == 'table' and reply.err end

-- A full Redis refuses only a script's first write, and never one that cannot add data. So set and
-- write make such a write after a refusal, and try again.
local function set(key, value, option, ...)
  local reply
  if option then reply = redis.pcall('SET', key, value, option, ...) else reply = redis.pcall('SET', key, value) end
  if not isError(reply) then return reply end
  local old = redis.call('GET', key)
  if overdraft and reply.err:find('OOM ') then
    if old and option == 'NX' then return false end
    redis.call('PEXPIRE', key, 86400000) -- The SET replaces this expiry.
  end
  if not option then return redis.call('SET', key, value) end
  reply = redis.call('SET', key, value, option, ...) -- raises any other error
  return option == 'GET' and old or reply
end

local function write(command, key, ...)
  local reply = redis.pcall(command, key, ...)
  if not isError(reply) then return reply end
  if overdraft and reply.err:find('OOM ') then
    redis.call(command:sub(1, 1) == 'Z' and 'ZREM' or 'HDEL', key, '') -- no member has an empty name
  end
  return redis.call(command, key, ...)
end

local given, undeclared

local function declared(key)
  if not given then
    given = {}
    for _, name in ipairs(KEYS) do given[name] = true end
  end
  if given[key] == nil then
    undeclared = undeclared or {'\255undeclared'}
    undeclared[#undeclared + 1], given[key] = key:sub(#KEYS[1] + 1), false
  end
  return given[key] and key
end

local function lacksKeys() return undeclared ~= nil end

-- @setup
local function apply(key, ...)
-- @script
end

local replies, count, width = {}, 0, (#ARGV - sharedEnd) / calls
for i = 1, calls do
  local reply = apply(KEYS[i], unpack(ARGV, sharedEnd + 1 + (i - 1) * width, sharedEnd + i * width))
  if type(reply) == 'table' then
    for j = 1, #reply do replies[count + j] = reply[j] or '' end
    count = count + #reply
  else
    count = count + 1
    replies[count] = reply or ''
  end
end
return undeclared or replies
