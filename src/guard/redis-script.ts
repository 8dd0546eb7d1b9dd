// The Lua script of the Redis guard, with the code that encodes its arguments and runs it. Redis runs scripts
// atomically, so the token check and the guarded writes are one step, and they reach replicas and the append-only file
// together.
//
// Lua numbers are doubles, exact only up to 2^53, so larger tokens are rejected. The token is stored as the text that
// was sent, so it does not depend on how Lua formats numbers.
//
// KEYS[1] holds the highest token, and ARGV[1] is the caller's token. The rest of ARGV is a list of commands, each
// encoded as its number of words followed by the words. A word is either 0 followed by a literal, or an index into
// KEYS. The script thus touches only declared keys, as Redis Cluster, ACLs and client key prefixes require.
export const guardScript = `
local function parse(text)
  if type(text) ~= 'string' or not string.match(text, '^[1-9]%d*$') or #text > 16 then return nil end
  local number = tonumber(text)
  if number > 9007199254740991 then return nil end
  return number
end

local token = parse(ARGV[1])
if not token then return redis.error_reply('HOLDFASTTOKEN a token is an integer from 1 to 2^53 - 1') end
local kept = redis.call('TYPE', KEYS[1]).ok
if kept ~= 'none' then
  local highest = kept == 'string' and parse(redis.call('GET', KEYS[1])) or nil
  if not highest then return redis.error_reply('HOLDFASTDAMAGED ' .. KEYS[1] .. ' holds something that is not a token') end
  if token < highest then return {'stale', redis.call('GET', KEYS[1])} end
end
-- SET takes a time to live away that somebody may have put there. First of all: when a command fails, those after it are
-- not run, those before it have had their effect, and the token stays.
redis.call('SET', KEYS[1], ARGV[1])

local replies = {'admitted'}
local at = 2
while at <= #ARGV do
  local words = {}
  local count = tonumber(ARGV[at])
  at = at + 1
  for n = 1, count do
    local key = tonumber(ARGV[at])
    if key == 0 then at = at + 1 end
    words[n] = key == 0 and ARGV[at] or KEYS[key]
    at = at + 1
  end
  replies[#replies + 1] = redis.call(unpack(words))
end
return replies
`
