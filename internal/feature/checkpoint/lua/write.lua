-- Stores a checkpoint as "owner started saves created returns value". The type write in store.go has the rules,
-- and the type result the replies.
local owner, age, mayTake, saves, created, returns, value = ...
local lifetime = shared()
local started = string.format('%.0f', now() - age)

local old = redis.call('GET', key)
if not old and mayTake ~= 'true' then return 'missing' end

local oldOwner, oldStarted, oldSaves = string.match(old or '', '^(%S+) (%d+) (%d+) ')
if oldOwner == owner then
  if tonumber(oldSaves) > tonumber(saves) then return 'stored' end
  started = oldStarted
elseif oldOwner and (mayTake ~= 'true' or tonumber(oldStarted) > tonumber(started)) then
  return 'refused'
end

set(key, table.concat({owner, started, saves, created, returns, value}, ' '), 'PX', lifetime)
return 'stored'
