-- What a script can see and do. Returns the functions `compile`, `run` and `watch_size` for script.rs.
--
-- A script gets a fresh table of globals, and libraries that it cannot write to. The host counts
-- the steps of Lua code. A library function that may run for long is charged before it starts.

local host = ...
local spend, find, rep = host.spend, string.find, string.rep
local sort, insert, remove, type = table.sort, table.insert, table.remove, type

local BYTES_A_STEP = 32
local FREE_BYTES = 1024 -- Less work than this is paid for by the steps around it.
local PATTERN_BYTES_MAX = 1000 -- The matcher recurses on the C stack, once for each item.
local PLAIN_BYTES_A_STEP = 160
local SMALL_KIB_MAX = 2048

-- Of the current run.
local command, seed

-- Patterns.

-- An integer argument as Lua's C code takes it, or else the value that makes the longest search.
local function integer(given, if_missing, if_odd)
  local number = given == nil and if_missing or tonumber(given)
  return number and math.abs(number) < 2 ^ 31 and number - math.fmod(number, 1) or if_odd
end

for _, name in ipairs { 'find', 'gmatch', 'gsub', 'match' } do
  local search = string[name]
  string[name] = function(text, pattern, ...)
    local length, bytes, third, fourth = string.len(text), string.len(pattern), ...
    if name == 'find' and (fourth or not find(pattern, '[$%%(*+.?[^-]')) then
      spend(length * (1 + bytes / 32) / PLAIN_BYTES_A_STEP)
    elseif bytes > PATTERN_BYTES_MAX then
      host.stop('a pattern has at most ' .. PATTERN_BYTES_MAX .. ' bytes')
    elseif name == 'gmatch' then
      host.search(text, pattern, 0, false, length + 1, 0)
    elseif name == 'gsub' then
      host.search(text, pattern, 0, true, integer(fourth, length + 1, length + 1), type(third) == 'string' and #third or 0)
    else
      local start = integer(third, 1, 1)
      host.search(text, pattern, start < 0 and length + start or start - 1, true, 1, 0)
    end
    return search(text, pattern, ...)
  end
end

-- Other functions that loop.

function string.rep(text, count)
  return text == '' and '' or rep(text, count)
end

local function paid(text, ...)
  if #text > FREE_BYTES then spend(#text / BYTES_A_STEP) end
  return text, ...
end

for library, names in pairs {
  [string] = { 'format', 'gsub', 'lower', 'rep', 'reverse', 'sub', 'upper' }, [table] = { 'concat' },
} do
  for _, name in ipairs(names) do
    local make = library[name]
    library[name] = function(...) return paid(make(...)) end
  end
end

function table.sort(list, ...)
  local bytes = 0
  for at = 1, #list do
    if type(list[at]) == 'string' then bytes = bytes + #list[at] end
  end
  spend(#list * 20 + bytes * math.log(#list + 1) / BYTES_A_STEP)
  return sort(list, ...)
end

-- Charges for the elements that move if one is put in or taken out at `at`.
local function shift(list, at)
  if #list - at > FREE_BYTES then spend((#list - at) / BYTES_A_STEP) end
end

function table.insert(list, ...)
  local at = select('#', ...) == 2 and tonumber((...))
  if at and not (at >= 0 and at < 2 ^ 31) then
    error("bad argument #2 to 'insert' (position out of bounds)", 2)
  end
  if at then shift(list, at) end
  return insert(list, ...)
end

function table.remove(list, at)
  if tonumber(at) and tonumber(at) > 0 then shift(list, at) end
  return remove(list, at)
end

string.dump, string.gfind = nil, nil
setmetatable(string, { __index = function(_, name) if name == 'dump' or name == 'gfind' then host.miss() end end })
getmetatable('').__metatable = false

-- A script cannot catch the error that stops it.
local function caught(is_done, ...)
  if is_done then return true, ... end
  spend(0)
  local thrown = ...
  if thrown == 'not enough memory' then host.stop(host.too_much_memory) end
  if type(thrown) == 'userdata' then thrown = tostring(thrown) end
  return false, type(thrown) == 'table' and rawget(thrown, 'err') or thrown
end

local function protected(work, ...)
  return caught(pcall(work, ...))
end

-- The handler runs after the stack is unwound. At the error itself, its steps would not be counted.
local function handled(handler, is_done, ...)
  if is_done then return true, ... end
  return false, handler(...)
end

-- Random numbers do not depend on other scripts.

function math.randomseed(number)
  seed = host.scramble(number)
end

function math.random(low, high)
  seed = seed * 48271 % 2147483647
  local fraction = (seed - 1) / 2147483646
  if not low then return fraction end
  if not high then low, high = 1, low end
  if low > high then error("bad argument to 'random' (interval is empty)", 2) end
  return math.floor(fraction * (high - low + 1)) + low
end

-- The globals.

-- The libraries, by the userdata that scripts get in their place.
local libraries = {}

local function read_only(library)
  local proxy = newproxy(true)
  libraries[proxy] = library
  local meta = getmetatable(proxy)
  meta.__index, meta.__metatable = library, false
  meta.__len = function() return 0 end
  meta.__newindex = function() error('Attempt to modify a readonly table', 2) end
  return proxy
end

-- A library of which Redis has more. A script that fails after it has asked for the rest writes nothing.
local function partial(library)
  return read_only(setmetatable(library, { __index = function() host.miss() end }))
end

-- The table for the first argument of the function `name`. Redis has more in each library.
local function library_for(name, it)
  if not libraries[it] then
    error("bad argument #1 to '" .. name .. "' (table expected, got " .. type(it) .. ')', 3)
  end
  host.miss()
  return libraries[it]
end

local function next_of(it, key)
  return next(type(it) == 'table' and it or library_for('next', it), key)
end

local globals = {
  _VERSION = _VERSION, assert = assert, error = error, getmetatable = getmetatable,
  ipairs = ipairs, next = next_of, rawequal = rawequal, rawset = rawset, select = select,
  setmetatable = setmetatable, tonumber = tonumber, tostring = tostring, unpack = unpack,
  pairs = function(it)
    if type(it) == 'table' then return next, it, nil end
    library_for('pairs', it)
    return next_of, it, nil
  end,
  rawget = function(it, ...) return rawget(type(it) == 'table' and it or library_for('rawget', it), ...) end,
  type = function(...) return libraries[(...)] and 'table' or type(...) end,
  pcall = protected,
  xpcall = function(work, handler) return handled(handler, protected(work)) end,
  math = read_only(math), string = read_only(string), table = read_only(table),
  cjson = partial { encode = host.encode, decode = host.decode, null = host.null },
  cmsgpack = partial { pack = host.pack, unpack = host.unpack },
  redis = partial {
    call = function(...)
      local reply = command(...)
      if type(reply) == 'table' and reply.err then error(reply) end
      return reply
    end,
    pcall = function(...) return command(...) end,
    error_reply = function(text)
      text = tostring(text):gsub('^%-', '')
      return { err = find(text, ' ', 1, true) and text or 'ERR ' .. text }
    end,
    status_reply = function(text) return { ok = tostring(text) } end,
    sha1hex = host.sha1hex,
    replicate_commands = function() return true end,
    log = function() end,
    REDIS_VERSION = '7.0.0', REDIS_VERSION_NUM = 0x070000,
    LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  },
}

-- Redis has these. A script that fails after it has asked for one writes nothing.
local MISSING = {
  bit = true, collectgarbage = true, coroutine = true, gcinfo = true, load = true, loadstring = true,
  os = true, struct = true,
}

setmetatable(globals, {
  __index = function(_, name)
    if MISSING[name] then host.miss() end
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
})

local of_globals = {
  __metatable = false,
  __index = globals,
  __newindex = function() error('Attempt to modify a readonly table', 2) end,
}

local function compile(source)
  -- Bytecode could escape the sandbox.
  if source:byte() == 27 then return nil, 'user_script:1: a script must be text' end
  return loadstring(source:sub(1, 2) == '#!' and '--' .. source or source, '@user_script')
end

local function run(script, keys, arguments, on_command, first_seed)
  command, seed = on_command, first_seed
  local own = { KEYS = keys, ARGV = arguments, _G = true } -- With its final size.
  own._G = own
  return pcall(setfenv(script, setmetatable(own, of_globals)))
end

-- Each collection finalizes the last proxy. No script has one of its own.
local function watch_size()
  getmetatable(newproxy(true)).__gc = function()
    if collectgarbage('count') > SMALL_KIB_MAX then host.grown() else watch_size() end
  end
end

return compile, run, watch_size
