// The Lua code that builds the environment of scripts. A script sees only what is listed here. Lua's own C functions
// cannot be interrupted, so those whose time is not bounded by the size of their input are left out: patterns,
// `string.rep` and `table.sort`.

/** Receives the function that runs a Redis command, and returns the function that runs a compiled script. */
export const environmentSource = `
local command = ...

collectgarbage('stop')

local function only(library, names)
  local kept = {}
  for name in names:gmatch('%S+') do kept[name] = library[name] end
  return kept
end

local globals = only(_G, '_VERSION assert error ipairs next pairs rawequal select tonumber tostring type')
globals.math = only(math, 'abs ceil exp floor fmod huge log log10 max min modf pi pow sqrt')
globals.string = only(string, 'byte char format len lower reverse sub upper')
globals.table = only(table, 'concat getn maxn')

-- These two shift every index between the position and the end, even those that have no element.
for name, shift in pairs(only(table, 'insert remove')) do
  globals.table[name] = function(list, ...)
    local hasPosition = select('#', ...) > (name == 'insert' and 1 or 0)
    if hasPosition and not (#list - ... <= 4096 and ... >= -4096 and ... < 2^31) then error('position out of bounds', 2) end
    return shift(list, ...)
  end
end

-- The C function overflows when it computes the number of results.
function globals.unpack(list, first, last)
  first, last = first or 1, last or #list
  if not (math.abs(first) < 2^30 and math.abs(last) < 2^30) then error('too many results to unpack', 2) end
  return unpack(list, first, last)
end

-- C's long has 32 bits in WebAssembly, so a larger integer, such as a time in milliseconds, is formatted as a float.
local format, gsub, modf = string.format, string.gsub, math.modf
function globals.string.format(template, ...)
  local args, index = { ... }, 0
  template = gsub(template, '%%([^%a%%]*)([%a%%])', function(flags, kind)
    if kind == '%' then return end
    index = index + 1
    local number = tonumber(args[index] or '')
    if not number or math.abs(number) < 2^31 or not string.find('diouxX', kind, 1, true) then return end
    if kind ~= 'd' and kind ~= 'i' then error('%' .. kind .. ' needs a number below 2^31', 4) end
    args[index] = modf(number)
    return '%' .. flags .. '.0f'
  end)
  return format(template, unpack(args, 1, select('#', ...)))
end

local function isErrorReply(value)
  return type(value) == 'table' and type(value.err) == 'string'
end

-- As in Redis, the error of a command is caught as a string.
local function caught(isDone, ...)
  if not isDone and isErrorReply((...)) then return false, (...).err end
  return isDone, ...
end
function globals.pcall(...) return caught(pcall(...)) end

globals.redis = {
  pcall = command,
  call = function(...)
    local reply = command(...)
    if isErrorReply(reply) then error(reply) end
    return reply
  end,
  status_reply = function(text) return { ok = text } end,
  error_reply = function(text) return { err = text } end,
  replicate_commands = function() return true end,
  log = function() end,
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}

setmetatable(globals, {
  __index = function(_, name) error("Script attempted to access nonexistent global variable '" .. name .. "'", 2) end,
})
local readOnly = setmetatable({}, {
  __index = globals,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
})
getmetatable('').__index = globals.string

return function(script, keys, args)
  rawset(globals, 'KEYS', keys)
  rawset(globals, 'ARGV', args)
  return setfenv(script, readOnly)()
end
`
