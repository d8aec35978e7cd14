-- The key is a string that exists while failures are stored. Scripts check it first, which keeps
-- an idle poll cheap. :causes is a hash by schedule name, and :times sorts the
-- names by the time of the failure, in milliseconds.
-- @keys :causes :times
local causes, times = key .. ':causes', key .. ':times'

local function millis(ago) return string.format('%.0f', math.floor(now() / 1000) - (ago or 0)) end
