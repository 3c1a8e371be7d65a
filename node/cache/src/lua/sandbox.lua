-- What scripts see. This runs once, when an interpreter starts, and returns the functions that the host calls.
--
-- Scripts share one interpreter, so nothing that they can reach may be changed: each shared table is read-only.
-- Nothing may depend on addresses either, because the same script must do the same on every machine.
local host = ...

local assert, error, getfenv, getmetatable, ipairs, loadstring, next, pairs, pcall, rawequal, rawget, rawset, select,
  setfenv, setmetatable, tonumber, tostring, type, unpack, xpcall, collectgarbage, gcinfo =
  assert, error, getfenv, getmetatable, ipairs, loadstring, next, pairs, pcall, rawequal, rawget, rawset, select,
  setfenv, setmetatable, tonumber, tostring, type, unpack, xpcall, collectgarbage, gcinfo
local coroutine, math, string, table, _VERSION = coroutine, math, string, table, _VERSION
local format, gsub, lower, concat = string.format, string.gsub, string.lower, table.concat
local reveal, place, set_read_only = host.reveal, host.place, host.set_read_only

-- Tables that cannot be changed ------------------------------------------------------------------------------------

-- `getfenv` shows scripts the environment of any function here, so it must not be Lua's own globals.
local nothing = set_read_only({}, true)
setfenv(1, nothing)

local function protect(shared)
  return set_read_only(shared, true)
end

local function missing(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end

local function strict(names)
  return setmetatable(names, protect {__index = missing})
end

-- Functions of Lua that need care ----------------------------------------------------------------------------------

local safe = {
  _VERSION = _VERSION, assert = assert, error = error, gcinfo = gcinfo, getfenv = getfenv,
  getmetatable = getmetatable, ipairs = ipairs, loadstring = loadstring, next = next, pairs = pairs, rawequal = rawequal,
  rawget = rawget, rawset = rawset, select = select, setmetatable = setmetatable, tonumber = tonumber, type = type,
  unpack = unpack,
}

function safe.setfenv(what, env)
  if what == 0 then error('Attempt to modify a readonly table', 0) end
  if type(what) == 'number' or type(what) == 'string' then what = what + 1 end
  if (type(what) == 'number' or type(what) == 'function') and getfenv(what) == nothing then
    error("'setfenv' cannot change environment of given object", 2)
  end
  -- Without this variable it would be a tail call, and the levels would be wrong.
  local changed = setfenv(what, env)
  return changed
end

-- Scripts see numbers where Lua has addresses.
local numbers, count = setmetatable({}, {__mode = 'k'}), 0
local has_address = {['table'] = true, ['function'] = true, thread = true, userdata = true}

function safe.tostring(...)
  local value = ...
  local kind = type(value)
  if not has_address[kind] or value == host.cjson.null then return tostring(...) end
  local meta = getmetatable(value)
  if type(meta) == 'table' and meta.__tostring then return tostring(value) end
  if not numbers[value] then
    count = count + 1
    numbers[value] = count
  end
  return format('%s: 0x%012x', kind, numbers[value])
end

function safe.load(reader, name)
  local parts = {}
  for part in reader do
    if part == '' then break end
    parts[#parts + 1] = part
  end
  return loadstring(concat(parts), name or '=(load)')
end

function safe.collectgarbage(what, ...)
  if what == nil or what == 'collect' or what == 'count' or what == 'step' then return collectgarbage(what, ...) end
  return 0
end

-- An error as a script sees it, with the script's line instead of one in this file.
local function plain(why, line)
  why = reveal(why)
  return type(why) == 'string' and gsub(why, '^sandbox:%d+: ', line and line .. ': ' or '') or why
end

-- Lua needs a part of the stack for each item of a pattern, and doesn't look how much is left.
local PATTERN_BYTES_MAX = 100000

local function is_long(pattern)
  return type(pattern) == 'string' and #pattern > PATTERN_BYTES_MAX
end

local find, gmatch, match = string.find, string.gmatch, string.match

function string.find(text, pattern, init, is_plain)
  if not is_plain and is_long(pattern) then error('pattern too complex', 2) end
  return find(text, pattern, init, is_plain)
end

function string.gmatch(text, pattern)
  if is_long(pattern) then error('pattern too complex', 2) end
  return gmatch(text, pattern)
end
string.gfind = string.gmatch

function string.gsub(text, pattern, new, max)
  if is_long(pattern) then error('pattern too complex', 2) end
  return gsub(text, pattern, new, max)
end

function string.match(text, pattern, init)
  if is_long(pattern) then error('pattern too complex', 2) end
  return match(text, pattern, init)
end

-- Errors of commands are tables. `pcall` returns their texts.
local function caught(ok, ...)
  if ok then return true, ... end
  local why = plain((...))
  if type(why) == 'table' then
    local text = why.err
    if type(text) == 'string' or type(text) == 'number' then why = text end
  end
  return false, why
end

function safe.pcall(...)
  return caught(pcall(...))
end

function safe.xpcall(work, handler)
  return xpcall(work, function(why) return handler(plain(why)) end)
end

local function resumed(ok, ...)
  if ok then return true, ... end
  return false, plain((...))
end

local resume = coroutine.resume
function coroutine.resume(...)
  return resumed(resume(...))
end

for name, library in pairs {
  bit = host.bit, cjson = host.cjson, cmsgpack = host.cmsgpack, struct = host.struct,
  coroutine = coroutine, math = math, string = string, table = table,
} do
  safe[name] = protect(library)
end
protect(getmetatable(''))

-- Environments -----------------------------------------------------------------------------------------------------

local function copy(...)
  local all = {}
  for _, part in ipairs {...} do
    for key, value in pairs(part) do all[key] = value end
  end
  return all
end

local script_env = strict(copy(safe, {
  redis = protect(copy(host.redis, {
    breakpoint = function() return false end,
    debug = function() end,
    replicate_commands = function() return true end,
  })),
}))
-- Valkey has the library under both names.
rawset(script_env, 'server', script_env.redis)
script_env._G = script_env
protect(script_env)

local function_globals = strict(copy(safe, {redis = protect(host.redis)}))
rawset(function_globals, 'server', function_globals.redis)
function_globals._G = function_globals
-- Libraries find their globals through this table, because they see other globals while they are loaded.
local function_meta = {__index = protect(function_globals), __metatable = nothing}
local function_env = protect(setmetatable({}, function_meta))

-- While a library is loaded it can register functions and write to the log, and nothing else.
local loading
local registry = {}
for name, value in pairs(host.redis) do
  if type(value) ~= 'function' or name == 'log' then registry[name] = value end
end
for _, name in ipairs {'REPL_ALL', 'REPL_AOF', 'REPL_NONE', 'REPL_REPLICA', 'REPL_SLAVE'} do registry[name] = nil end

local function raise(why)
  error({err = 'ERR ' .. why})
end

local function flags_of(list)
  local flags, at = {}, 1
  while list[at] ~= nil do
    local flag = list[at]
    if type(flag) ~= 'string' or not host.flags[lower(flag)] then raise('unknown flag given') end
    flags[at], at = lower(flag), at + 1
  end
  return flags
end

local function is_text(value)
  return type(value) == 'string' or type(value) == 'number'
end

local function named(arguments)
  if type(arguments) ~= 'table' then
    raise('calling redis.register_function with a single argument is only applicable to Lua table ' ..
      '(representing named arguments).')
  end
  local found = {flags = {}}
  for key, value in pairs(arguments) do
    if not is_text(key) then raise('named argument key given to redis.register_function is not a string') end
    key = lower(key)
    if key == 'function_name' or key == 'description' then
      if not is_text(value) then raise(key .. ' argument given to redis.register_function must be a string') end
      found[key] = tostring(value)
    elseif key == 'callback' then
      if type(value) ~= 'function' then
        raise('callback argument given to redis.register_function must be a function')
      end
      found.callback = value
    elseif key == 'flags' then
      if type(value) ~= 'table' then
        raise('flags argument to redis.register_function must be a table representing function flags')
      end
      found.flags = flags_of(value)
    else
      raise('unknown argument given to redis.register_function')
    end
  end
  if not found.function_name then raise('redis.register_function must get a function name argument') end
  if not found.callback then raise('redis.register_function must get a callback argument') end
  return found
end

function registry.register_function(...)
  if not loading then raise('redis.register_function can only be called on FUNCTION LOAD command') end
  local given, name, callback = select('#', ...), ...
  if given < 1 or given > 2 then raise('wrong number of arguments to redis.register_function') end
  local new
  if given == 1 then
    new = named(name)
  else
    if not is_text(name) then raise('first argument to redis.register_function must be a string') end
    if type(callback) ~= 'function' then raise('second argument to redis.register_function must be a function') end
    new = {function_name = tostring(name), callback = callback, flags = {}}
  end
  if not host.is_name(new.function_name) then
    raise('Library names can only contain letters, numbers, or underscores(_) and must be at least one character long')
  end
  for _, known in ipairs(loading) do
    if lower(known.function_name) == lower(new.function_name) then raise('Function already exists in the library') end
  end
  loading[#loading + 1] = new
end

local loader = protect(strict(registry))
local load_globals = protect(strict {redis = loader, server = loader})

-- What the host calls ----------------------------------------------------------------------------------------------

-- Makes the error of a script known to the host: its text, whether it was counted, and where it happened.
local function explain(why)
  local line = place()
  why = plain(why, line)
  if type(why) ~= 'table' then why = {err = 'ERR ' .. tostring(why)} end
  local text = rawget(why, 'err')
  return {text = is_text(text) and text or 'ERR unknown error', counted = rawget(why, 'ignore_error_stats_update'), place = line}
end

local function finish(ok, value)
  if ok then return true, value end
  -- Lua reports some errors without asking the handler.
  if type(value) ~= 'table' then value = explain(value) end
  return false, value.text, value.counted or false, value.place
end

local scripts, libraries = {}, {}

-- Returns why the code is no script.
function host.compile(name, code)
  local script, why = loadstring(code, '@user_script')
  if not script then return why end
  scripts[name] = script
end

function host.eval(name, keys, args)
  setfenv(0, script_env)
  set_read_only(script_env, false)
  script_env.KEYS, script_env.ARGV = keys, args
  set_read_only(script_env, true)
  return finish(xpcall(setfenv(scripts[name], script_env), explain))
end

function host.forget()
  scripts = {}
end

-- Returns the functions of a library, or why it has none.
function host.load(name, code)
  local library, why = loadstring(code, '@user_function')
  if not library then return nil, 'Error compiling function: ' .. why end
  loading, function_meta.__index = {}, load_globals
  setfenv(0, function_env)
  local ok, failed = pcall(setfenv(library, function_env))
  local found = loading
  loading, function_meta.__index = nil, function_globals
  if not ok then return nil, 'Error registering functions: ' .. explain(failed).text end
  libraries[name] = {}
  for _, new in ipairs(found) do libraries[name][lower(new.function_name)] = new.callback end
  return found
end

function host.unload(name)
  libraries[name] = nil
end

function host.call(name, callback, keys, args)
  setfenv(0, function_env)
  local work = libraries[name][callback]
  return finish(xpcall(function() return work(keys, args) end, explain))
end

setfenv(0, script_env)
