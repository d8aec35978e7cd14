-- Checks commands against the ACL without running them. Each must have all its arguments,
-- because Redis 8 checks their number first.
-- KEYS one key or none, unused: some hosted services reject a script without keys
-- ARGV 1 to find unknown commands before Redis 7 too, and then n word… for each command
-- Returns a letter for each command: y allowed, n denied by the ACL, u unknown to the server
local function check(...)
	if not redis.acl_check_cmd then
		-- A call without arguments tells whether the command exists, but the server counts it as an error.
		local reply = ARGV[1] == '1' and redis.pcall((...))
		return type(reply) == 'table' and string.find(reply.err or '', 'Unknown Redis command') and 'u' or 'y'
	end
	local ok, result = pcall(redis.acl_check_cmd, ...)
	if ok then
		return result and 'y' or 'n'
	end
	local err = type(result) == 'table' and result.err or result
	return string.find(tostring(err), 'Invalid command') and 'u' or 'y'
end

local codes, at = {}, 2
while at <= #ARGV do
	local n = tonumber(ARGV[at])
	codes[#codes + 1] = check(unpack(ARGV, at + 1, at + n))
	at = at + 1 + n
end
return table.concat(codes)
