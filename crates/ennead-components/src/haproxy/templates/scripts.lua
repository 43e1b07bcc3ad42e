-- Written by ennead. Asks the workers, the nearest first, whether they have kept a script.
local function has(server, path, deadline)
  local address, port = server:get_addr():match("(.+):(%d+)")
  local socket = core.tcp()
  local status
  socket:settimeout(1)
  if socket:connect(address, tonumber(port)) then
    socket:settimeout(math.max(1, deadline - core.now().sec))
    status = socket:send("HEAD " .. path .. " HTTP/1.1\r\n\r\n") and socket:receive("*l")
  end
  socket:close()
  return status == "HTTP/1.1 200 OK"
end

core.register_action("find_script", { "http-res" }, function(txn)
  local workers = {}
  for _, server in pairs(core.backends.scripts.servers) do
    workers[tonumber(server:get_puid())] = server
  end

  -- A worker waits for a script that it is just copying.
  local deadline = core.now().sec + 12
  for _, server in ipairs(workers) do
    if core.now().sec < deadline and server:get_stats().status:match("^UP") and has(server, txn:get_var("txn.script"), deadline) then
      txn:set_var("txn.keeper", server:get_name())
      return
    end
  end
end)
