-- The start of a library's script. It names the keys of a queue, so that the library need not know them.
-- KEYS ready   ARGV prefix queue operation arguments(JSON) value…
-- The queue is written as in its keys, so with braces in the hashtag style. KEYS selects the slot of a Cluster.
local operations = {}
local first_value = 5

local function key(kind, name)
	return ARGV[1] .. ':' .. kind .. ':' .. ARGV[2] .. (name and ':' .. name or '')
end

-- keys.lua reads these.
local KEYS, groups_start = {}, key('ready', 'keys:')
for i, name in ipairs({'jobs', 'ranges', 'turns', 'large', 'held', 'blocked', 'signal', 'fence'}) do
	KEYS[i] = groups_start .. name
end
