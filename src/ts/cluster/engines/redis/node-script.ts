/**
 * A server of Redis or Valkey as one of our nodes: the script that answers frames.
 *
 * It implements the replica of `src/cluster/replica/mod.rs` in the server's memory, with the same
 * rule: a key's version never decreases. One run answers many commands at one moment of the
 * server's clock. It uses `PSETEX` instead of `PXAT`, which the oldest supported servers lack.
 *
 * | name behind the prefix | |
 * |---|---|
 * | `node` | a hash: the server process that made this data, the settings, the floors |
 * | `c` and a number | a hash, a cell: its floor, and each key's version, state and deadline |
 * | `v` and a key | a string that expires with the entry: version and flags (20 bytes), value |
 * | `l` and a key | a string that expires with the lease: holder and deadline |
 *
 * **Data loss.** A server may have lost acknowledged writes if it restarted (even from a snapshot
 * or log), was a replica, or was flushed. So `node` records the run id and the replication id. If
 * it is missing or they differ, the script resets the data, with a floor above the current time.
 * That reset creates all cells, so a missing cell was evicted and gets such a floor too. An evicted
 * value is reported as *gone*. Under any `maxmemory-policy`, lost data is never reported as "never
 * written".
 *
 * **Bounds.** A cell remembers 64 keys, on average 32 of `maxEntries`. With one more, keys are
 * removed until 48 are left: dead ones first, then the oldest. The highest removed version becomes
 * the cell's floor, unless all entries of its age have expired anyway.
 *
 * Versions are compared as numbers, because Lua compares strings by the server's locale. A dead key
 * keeps its record, and an evicted value counts as dead after its deadline.
 */

/** How many keys a cell remembers. */
const WAYS = 64;

/** Returns how many cells there are for so many entries. */
export function cellsFor(maxEntries: number): number {
  return Math.ceil((maxEntries * 2) / WAYS);
}

/** Reads the time and the identity of the server, and defines the order of versions. */
const PRELUDE = `
local stamp, prefix = KEYS[1], ARGV[1]
local call, pcall = redis.call, redis.pcall
local time = call('TIME')
local wall = time[1] * 1000 + math.floor(time[2] / 1000)
local info = pcall('INFO', 'server')
if type(info) ~= 'string' then
  return redis.error_reply('ERR redisNode needs INFO to notice restarts; allow it with +info')
end
local run = string.match(info, 'run_id:(%x+)') ..
  string.match(call('INFO', 'replication'), 'master_replid:(%x+)')
local FORM = '>I6I2I4I4'
local function ms(version)
  return (struct.unpack('>I6', version))
end
local function above(one, other)
  local a, b, c, d = struct.unpack(FORM, one)
  local e, f, g, h = struct.unpack(FORM, other)
  if a ~= e then return a > e end
  if b ~= f then return b > f end
  if c ~= g then return c > g end
  return d > h
end
local function top(at)
  return struct.pack('>I6', at) .. string.rep('\\255', 10)
end
`;

/** Resets the data if it belongs to another server process or to an earlier epoch. */
const START = `
local NAMES = { 'run', 'epoch', 'cells', 'ttl', 'op', 'drift', 'start', 'all', 'new' }
local is = call('HMGET', stamp, unpack(NAMES))
if is[1] ~= run or tonumber(is[2]) < tonumber(ARGV[2]) then
  local start = wall + ARGV[6]
  local floor = top(start)
  is = { run, ARGV[2], ARGV[3], ARGV[4], ARGV[5], ARGV[6], tostring(start), floor,
    string.rep('\\0', 16) }
  local former = tonumber(call('HGET', stamp, 'cells')) or 0
  call('DEL', stamp)
  for at = 0, math.max(former, ARGV[3]) - 1 do
    call('DEL', prefix .. 'c' .. at)
  end
  for at = 0, ARGV[3] - 1 do
    call('HSET', prefix .. 'c' .. at, '', floor)
  end
  for at, name in ipairs(NAMES) do
    call('HSET', stamp, name, is[at])
  end
end
local epoch, cells, ttl, op, drift = is[2], tonumber(is[3]), is[4] + 0, is[5] + 0, is[6] + 0
local start, all, newest = is[7], is[8], is[9]
`;

/** Reads and changes the record of a key. */
const RECORDS = `
local function reply(name, version, ...)
  local words = { '$16\\r\\n' .. version .. '\\r\\n', ... }
  return '*' .. #words + 1 .. '\\r\\n+' .. name .. '\\r\\n' .. table.concat(words)
end
local OK = '+OK\\r\\n'
local LONG = '-TTL the record would live too long\\r\\n'
local CLOCK = '-CLOCK ' .. wall .. '\\r\\n'
local function number(text)
  return ':' .. text .. '\\r\\n'
end
local function cleared(key)
  local colon = string.find(key, ':', 1, true) or 1
  local own = colon > 1 and call('HGET', stamp, '=' .. string.sub(key, 1, colon - 1))
  return own and above(own, all) and own or all
end
local function parse(text)
  local state, ends = string.sub(text, 17, 17), string.sub(text, 18)
  return string.sub(text, 1, 16), state == 'd' or ends + 0 <= wall, ends
end
local function know(key)
  local it = { field = 'k' .. key, value = prefix .. 'v' .. key }
  it.cell = prefix .. 'c' .. tonumber(string.sub(redis.sha1hex(key), 1, 8), 16) % cells
  local data, clear = call('HMGET', it.cell, '', it.field), cleared(key)
  it.floor = data[1]
  if not it.floor then
    it.floor = top(wall + drift)
    pcall('HSET', it.cell, '', it.floor)
  elseif data[2] then
    it.version, it.dead, it.ends = parse(data[2])
    if not above(it.version, clear) then
      call('HDEL', it.cell, it.field)
      call('DEL', it.value)
      it.version = nil
    end
  end
  if above(clear, it.floor) then it.floor = clear end
  return it
end
local function holds(it)
  return not it.dead and call('GETRANGE', it.value, 0, 15) == it.version
end
local function gone(it)
  return reply(it.dead and 'dead' or 'gone', it.version, number(it.ends))
end
local function extend(it, ends)
  if not it.dead and ends + 0 > it.ends + 0 then
    call('HSET', it.cell, it.field, it.version .. 'h' .. ends)
    call('PEXPIRE', it.value, ends - wall)
  end
end
local function prune(cell)
  local data, keys, floor = call('HGETALL', cell), {}, nil
  for at = 1, #data, 2 do
    if data[at] == '' then
      floor = data[at + 1]
    else
      local version, dead = parse(data[at + 1])
      keys[#keys + 1] = { name = data[at], version = version, dead = dead }
    end
  end
  table.sort(keys, function(one, other)
    if one.dead ~= other.dead then return one.dead end
    return above(other.version, one.version)
  end)
  for at = 1, #keys - ${(WAYS * 3) / 4} do
    local it = keys[at]
    if ms(it.version) + ttl + 2 * drift + op >= wall and above(it.version, floor) then
      floor = it.version
    end
    call('HDEL', cell, it.name)
    call('DEL', prefix .. 'v' .. string.sub(it.name, 2))
  end
  call('HSET', cell, '', floor)
end
`;

/** The commands: what each does, and its reply as it is sent. */
const COMMANDS = `
local answer = {}
function answer.H()
  return '*11\\r\\n+hello\\r\\n:1\\r\\n' .. number(epoch) .. number(wall) .. number(ttl) ..
    number(op) .. number(drift) .. number(start) .. ':1024\\r\\n:1048576\\r\\n:1052672\\r\\n'
end
function answer.N()
  return OK
end
function answer.G(key, digest)
  local it = know(key)
  if not it.version then return reply('forgot', it.floor) end
  if it.dead then return gone(it) end
  local size = digest and call('STRLEN', it.value) or 0
  local held = size > 4116 and call('GETRANGE', it.value, 0, 19) or call('GET', it.value)
  if not held or string.sub(held, 1, 16) ~= it.version then return gone(it) end
  local flags = number(string.format('%.0f', (struct.unpack('>I4', held, 17))))
  local value = size > 4116 and '_\\r\\n' or
    '$' .. #held - 20 .. '\\r\\n' .. string.sub(held, 21) .. '\\r\\n'
  return reply('held', it.version, number(it.ends), flags, value)
end
function answer.P(key, version, ends, flags, value)
  if ms(version) > wall + drift then return CLOCK end
  if ends + 0 > ms(version) + ttl then return LONG end
  local it = know(key)
  if it.version and above(it.version, version) then return reply('superseded', it.version) end
  if it.version == version then
    extend(it, ends)
    return OK
  end
  if not it.version and not above(version, it.floor) then return reply('forgot', it.floor) end
  local lives = value and ends + 0 > wall
  local removes = not value and it.version and holds(it)
  local done = lives and pcall('PSETEX', it.value, string.format('%.0f', ends - wall),
    version .. struct.pack('>I4', flags) .. value)
  if not done or not done.err then
    done = pcall('HSET', it.cell, it.field, version .. (lives and 'h' or 'd') .. ends)
  end
  if type(done) == 'table' and done.err then return '-' .. done.err .. '\\r\\n' end
  if not lives then call('DEL', it.value) end
  if above(version, newest) then
    newest = version
    call('HSET', stamp, 'new', newest)
  end
  if not it.version and call('HLEN', it.cell) > ${WAYS + 1} then prune(it.cell) end
  return removes and '+REMOVED\\r\\n' or OK
end
function answer.T(key, version, ends)
  if ends + 0 > ms(version) + ttl then return LONG end
  local it = know(key)
  if not it.version then return reply('forgot', it.floor) end
  if it.version ~= version then return reply('superseded', it.version) end
  if not holds(it) then return gone(it) end
  extend(it, ends)
  return OK
end
function answer.C(namespace, version)
  if ms(version) > wall + drift then return CLOCK end
  local name = '=' .. namespace
  local own = namespace ~= '' and call('HGET', stamp, name)
  if own then
    if above(version, own) then call('HSET', stamp, name, version) end
  elseif namespace == '' or call('HLEN', stamp) >= 1024 + #NAMES then
    if above(version, all) then all = version end
    call('HSET', stamp, 'all', all)
    local data = call('HGETALL', stamp)
    for at = 1, #data, 2 do
      if string.sub(data[at], 1, 1) == '=' and not above(data[at + 1], all) then
        call('HDEL', stamp, data[at])
      end
    end
  elseif above(version, all) then
    call('HSET', stamp, name, version)
  end
  return above(newest, version) and reply('superseded', newest) or OK
end
function answer.L(key, holder, life)
  local name, ends = prefix .. 'l' .. key, wall + math.min(life, op)
  local other, till = string.match(call('GET', name) or '', '^(%d+) (%d+)$')
  if other and other ~= holder and till + 0 > wall then
    return '*2\\r\\n+denied\\r\\n' .. number(till)
  end
  if ends <= wall then
    call('DEL', name)
  else
    pcall('PSETEX', name, ends - wall, holder .. ' ' .. ends)
  end
  return '+GRANTED\\r\\n'
end
`;

/** Runs the commands. Each is its letter, the number of its arguments, and the arguments. */
const MAIN = `
local at, replies = 7, {}
while ARGV[at] do
  local last = at + 1 + ARGV[at + 1]
  if epoch ~= ARGV[2] then
    replies[#replies + 1] = '-EPOCH ' .. epoch .. '\\r\\n'
  else
    replies[#replies + 1] = answer[ARGV[at]](unpack(ARGV, at + 2, last))
  end
  at = last + 1
end
return table.concat(replies)
`;

/** The script: `node`, the prefix, the epoch, four settings, and the commands. */
export const NODE_SCRIPT = [PRELUDE, START, RECORDS, COMMANDS, MAIN].join('').trim();
