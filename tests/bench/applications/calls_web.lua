-- What wrk sends to the web services of calls.mjs and calls.go. The arguments are the sessions' cookies.
-- One request in ten is a POST. It prints the same line as ../http_api.lua.

dofile(debug.getinfo(1, "S").source:match("^@(.*/)") .. "../http_api.lua")

local reads, writes, sent = {}, {}, 0

function init(cookies)
  for i, cookie in ipairs(cookies) do
    reads[i] = wrk.format("GET", "/", {Cookie = "sid=" .. cookie})
    writes[i] = wrk.format("POST", "/", {Cookie = "sid=" .. cookie}, "")
  end
end

function request()
  sent = sent + 1
  return (sent % 10 == 2 and writes or reads)[math.random(#reads)] -- wrk discards the first
end
