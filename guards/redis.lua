-- The Holdfast fencing guard for Redis. Put this file before your own script, even if that script only reads. Redis runs
-- both as one atomic step, and never reaches your script if the guard rejects the call. The manual describes its use in
-- docs/guides/fencing/redis.md.
--
--   KEYS[1]  The key of the highest token, which the Node.js guard also uses: holdfast:guard:{RESOURCE}. In RESOURCE,
--            first replace % with %25, and then { with %7B and } with %7D.
--   ARGV[1]  The fencing token, in decimal digits.
--
-- Your own keys and arguments follow these. A rejection is an error reply that starts with one of these codes:
--
--   LK412  The token is stale, because a later holder has passed the guard.
--   LK400  The key or the token is invalid.
--   LK500  The key holds something other than a token.
do
  -- Lua numbers are exact only up to 2^53.
  local function parse_token(text)
    local number = type(text) == 'string' and string.match(text, '^[1-9]%d*$') and tonumber(text)
    return number and number <= 9007199254740991 and number
  end

  -- With a key in another form, holders in different languages would not fence each other. A client may add a prefix.
  local function is_guard_key(key)
    local resource = string.match(key or '', 'holdfast:guard:{([^{}]+)}$')
    if not resource then return false end
    for escape in string.gmatch(resource, '%%(.?.?)') do
      if escape ~= '25' and escape ~= '7B' and escape ~= '7D' then return false end
    end
    return true
  end

  if not is_guard_key(KEYS[1]) then
    return redis.error_reply('LK400 KEYS[1] must be holdfast:guard:{RESOURCE}, with only %, { and } escaped in RESOURCE')
  end
  local token = parse_token(ARGV[1])
  if not token then
    return redis.error_reply('LK400 ARGV[1] must be a fencing token, which is an integer from 1 to 2^53 - 1')
  end

  local stored = redis.call('GET', KEYS[1])
  if stored then
    local highest = parse_token(stored)
    if not highest then
      return redis.error_reply('LK500 ' .. KEYS[1] .. ' holds something other than a token')
    end
    if token < highest then
      return redis.error_reply('LK412 the fencing token ' .. ARGV[1] .. ' is stale, because ' .. stored .. ' was seen')
    end
  end
  -- The token is stored as it was sent, because Lua formats numbers with only 14 digits. SET also removes any TTL.
  redis.call('SET', KEYS[1], ARGV[1])
end
