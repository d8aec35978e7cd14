-- Encodes the number of a record as package codec does.
local function varintBytes(number)
  if number < 128 then return number end
  return number % 128 + 128, varintBytes(math.floor(number / 128))
end

local function signedVarint(positive) return string.char(varintBytes(2 * positive)) end
