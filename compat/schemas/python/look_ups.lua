-- The requests of bench.py, for wrk. The arguments are the number of schemas, and a path with ID and perhaps SUBJECT.

local requests = {}

function init(arguments)
  for id = 1, tonumber(arguments[1]) do
    local path = arguments[2]:gsub("SUBJECT", "topic-" .. math.floor(id / 5) .. "-value"):gsub("ID", id)
    requests[id] = wrk.format("GET", path)
  end
end

function request()
  return requests[math.random(#requests)]
end

function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format("result %d %d %d", summary.requests, errors, latency:percentile(99)))
end
