local count = 0
function request()
  count = count + 1
  local name = tostring(count):gsub("%d", function(digit) return string.char(97 + digit) end)
  return wrk.format(nil, "/" .. name)
end
