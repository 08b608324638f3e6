-- Sets the headers by which the inner listener matches. It follows route.CleanPath, but decodes only
-- the characters that the path of a route can have, and those that some apps take for separators.
local function decode(hex)
  return string.char(tonumber(hex, 16)):match("[%w._~/;\\-]")
end

function envoy_on_request(request)
  local headers = request:headers()
  headers:remove("x-firebreak-path") -- without it, no route matches
  headers:remove("x-firebreak-dots")
  headers:replace("x-firebreak-parent", headers:get(":authority"):lower():match("^[^.:]+%.([^:]*[^.:])") or ".")

  local path = (headers:get(":path") or ""):match("^[^?]*")
  if path:gsub("%%%x%x", ""):find("%", 1, true) then
    request:respond({[":status"] = "400"}, "invalid escape in the path\n")
  end
  path = path:gsub("%%(%x%x)", decode)
  if (path .. "/"):find("[/\\]%.%.[/\\;]") then
    headers:replace("x-firebreak-dots", "yes")
  end
  local segments = {}
  for segment in path:gmatch("[^/]+") do
    if segment == ".." then
      table.remove(segments)
    elseif segment ~= "." then
      table.insert(segments, segment .. "/")
    end
  end
  headers:replace("x-firebreak-path", ("/" .. table.concat(segments)):sub(1, 256)) -- no route is longer
end
