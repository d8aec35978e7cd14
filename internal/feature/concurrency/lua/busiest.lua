-- Merges lines "name value load" into a process's list of busy keys, with the value in hex. Each
-- stored line also has its expiry. Without lines it replies with the list.
local offered, maxLines, listedMicros = ...
local stored = redis.call('GET', key) or ''
if offered == '' then return stored end

local lines, seen = {}, {}
local function add(text, name, load)
  if not seen[name] then
    seen[name], lines[#lines + 1] = true, {text = text, load = tonumber(load)}
  end
end
local expiry = string.format(' %.0f\n', now() + listedMicros)
for text, name, load in offered:gmatch('((%x+) %x* (%d+))\n') do add(text .. expiry, name, load) end
for text, name, load, expires in stored:gmatch('((%x+) %x* (%d+) (%d+)\n)') do
  if tonumber(expires) > now() then add(text, name, load) end
end

table.sort(lines, function(a, b) return a.load > b.load end)
local kept = {}
for i = 1, math.min(#lines, tonumber(maxLines)) do kept[i] = lines[i].text end
set(key, table.concat(kept), 'PX', listedMicros / 1000)
return ''
