package state

import (
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// Script is an atomic operation in Lua. Redis and the memory backend run the same source.
type Script struct {
	lua      *redis.Script
	compiled func() (*lua.FunctionProto, error) // for the memory backend
}

// NewScript defines an operation. source is the body of a function(key, ...) that returns a
// string or a list of strings. A call has at most 4,000 arguments. The script may use:
//
//	now()                     the store's time in microseconds
//	set(key, value, ...)      SET, with NX or GET as the first option if used
//	write(command, key, ...)  a write to a hash or sorted set that needs memory
//	redis.call(command, ...)  any other command in memoryCommands
//
// It may also touch keys that start with key, if key has a {hash tag}. Lua prints numbers with
// 14 digits, so format larger ones with %.0f.
func NewScript(source string) *Script {
	source = luaHead + source + luaTail
	return &Script{redis.NewScript(source), sync.OnceValues(func() (*lua.FunctionProto, error) {
		chunk, err := parse.Parse(strings.NewReader(source), "script")
		if err != nil {
			return nil, err
		}
		return lua.Compile(chunk, "script")
	})}
}

// ARGV[1] says whether to write to a full server. Redis refuses only a script's first write,
// and never a DEL or PEXPIRE.
const luaHead = `
local clock
local function now()
  if not clock then
    local time = redis.call('TIME')
    clock = time[1] * 1e6 + time[2]
  end
  return clock
end
local call = redis.pcall
local function set(key, value, ...)
  local reply = call('SET', key, value, ...)
  if type(reply) ~= 'table' or not reply.err then return reply end
  if ARGV[1] == '1' and reply.err:find('OOM ') then
    local old = redis.call('GET', key)
    if old and ... == 'NX' then return false end
    redis.call('DEL', key)
    reply = redis.call('SET', key, value, ...)
    return ... == 'GET' and old or reply
  end
  return redis.call('SET', key, value, ...) -- raises the error
end
local function write(command, key, ...)
  local reply = call(command, key, ...)
  if type(reply) ~= 'table' or not reply.err then return reply end
  if ARGV[1] == '1' and reply.err:find('OOM ') then redis.call('PEXPIRE', key, 0, 'GT') end -- changes nothing
  return redis.call(command, key, ...)
end
local function apply(key, ...)
`

const luaTail = `
end
local replies, n, width, unpack, ARGV = {}, 0, (#ARGV - 1) / #KEYS, unpack, ARGV
for i, key in ipairs(KEYS) do
  local reply = apply(key, unpack(ARGV, 2 + (i - 1) * width, 1 + i * width))
  if type(reply) == 'table' then
    for j = 1, #reply do replies[n + j] = reply[j] or '' end
    n = n + #reply
  else
    n = n + 1
    replies[n] = reply or ''
  end
end
return replies`
