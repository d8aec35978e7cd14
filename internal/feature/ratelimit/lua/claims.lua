-- Keeps tokens for the urgent jobs of other hosts. claims.go describes the rules. A key ends in
-- ";ranks until" while it has claims. Releases that do not know that part drop it.
local CLAIM_TIME = 750e3

-- splitClaims returns the value of a key without its claims, and those that still count.
local function splitClaims(stored)
  local value, claimed, ends = stored:match('^([^;]*);?(%d*) ?(%d*)$')
  if claimed == '' or tonumber(ends) <= now() then return value, {ranks = '', ends = 0} end
  return value, {ranks = claimed, ends = tonumber(ends)}
end

local function formatClaims(claims)
  return claims.ranks == '' and '' or string.format(';%s %.0f', claims.ranks, claims.ends)
end

-- claimMillis is how long the key must last for its claims. After a refund, they can outlast the tokens.
local function claimMillis(claims) return claims.ranks == '' and 0 or math.ceil((claims.ends - now()) / 1000) end

-- countEligible returns how many of some jobs may take a token.
local function countEligible(claims, ranks, count)
  if claims.ranks == '' or ranks == '' then return count end
  return #ranks:match('^[1-' .. claims.ranks:sub(1, 1) .. ']*')
end

-- updateClaims follows a take. It returns the time until the refused jobs try again.
local function updateClaims(claims, ranks, granted, wait, interval)
  if ranks == '' then return wait end
  if countEligible(claims, ranks, #ranks) > 0 then claims.ends = now() + wait + CLAIM_TIME end
  local served, refused, claimed = granted > 0 and ranks:sub(granted, granted) or '0', ranks:sub(granted + 1), ''
  for _, rank in ipairs({'1', '2', '3', '4'}) do
    local stays = rank > served and claims.ranks:find(rank, 1, true)
    if stays or refused:find(rank, 1, true) then claimed = claimed .. rank end
  end
  claims.ranks = claimed
  if wait > 0 or refused == '' or countEligible(claims, refused, #refused) > 0 then return wait end
  return math.ceil(math.min(interval, claims.ends - now()))
end
