-- What wrk sends for scripts/bench http, and what it prints: one line of JSON.
-- Arguments: get, forward, put or etcd; how many keys there are; requests a second, 0 for unlimited.

local ffi = require("ffi")
ffi.cdef [[
  typedef struct { long seconds; long nanoseconds; } bench_time;
  int clock_gettime(int clock, bench_time *time);
]]

local VALUE = string.rep("v", 100)
local PREPARED = 20000
local now = ffi.new("bench_time")
local prepared, place, interval, due = {}, 0, 0, nil

local function milliseconds()
  ffi.C.clock_gettime(1, now)
  return tonumber(now.seconds) * 1000 + tonumber(now.nanoseconds) / 1e6
end

local function base64(text)
  local letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
  local out = {}
  for i = 1, #text, 3 do
    local a, b, c = text:byte(i, i + 2)
    local bits = a * 65536 + (b or 0) * 256 + (c or 0)
    for j = 0, 3 do
      local digit = math.floor(bits / 2 ^ (18 - 6 * j)) % 64 + 1
      out[#out + 1] = (j == 2 and not b or j == 3 and not c) and "=" or letters:sub(digit, digit)
    end
  end
  return table.concat(out)
end

local function prepare(mode, key)
  if mode == "put" then return wrk.format("PUT", "/v1/kv/" .. key, nil, VALUE) end
  if mode == "etcd" then
    local body = '{"key":"' .. base64(key) .. '","value":"' .. base64(VALUE) .. '"}'
    return wrk.format("POST", "/v3/kv/put", nil, body)
  end
  return wrk.format("GET", "/v1/kv/" .. key .. (mode == "forward" and "?forward=true" or ""))
end

function init(arguments)
  local mode, keys, rate = arguments[1], tonumber(arguments[2]), tonumber(arguments[3])
  math.randomseed(tonumber(ffi.cast("intptr_t", ffi.cast("void *", now))) % 2147483647)
  for i = 1, PREPARED do prepared[i] = prepare(mode, string.format("key:%012d", math.random(0, keys - 1))) end
  if rate > 0 then
    interval = 1000 / rate
    delay = function()
      local time = milliseconds()
      due = math.max((due or time) + interval, time - 100)
      return math.max(0, math.floor(due - time + math.random()))
    end
  end
end

function request()
  place = place % PREPARED + 1
  return prepared[place]
end

function done(summary, latency)
  local errors = summary.errors
  print(string.format('{"seconds":%.6f,"ops":%d,"p50_ms":%.3f,"p99_ms":%.3f,"failed":%d}', summary.duration / 1e6,
    summary.requests, latency:percentile(50) / 1000, latency:percentile(99) / 1000,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout))
end
