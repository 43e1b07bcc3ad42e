-- Written by ennead. After a reload, the old process makes no checks, so it relies on the new one.
local admin_socket = ...
-- A single failed check marks a server down in a process that has just started, so one look is not enough.
local LOOKS = 5

-- A connection that waits in the old process would never find the next primary. This sends its next try to the new process.
local function send_on()
  for _, backend in pairs(core.backends) do
    local servers = backend.servers
    for name, server in pairs(servers.successor and servers or {}) do
      server:set_weight(name == "successor" and "1" or "0")
    end
  end
end

-- Returns the servers that are up in the new process, as "BACKEND/SERVER". Returns nil without a complete answer.
local function servers_up()
  local socket = core.tcp()
  socket:settimeout(1)
  local answer = socket:connect("unix@" .. admin_socket) and socket:send("show servers state\n") and socket:receive("*a")
  socket:close()
  if not answer or answer:sub(-2) ~= "\n\n" then return nil end

  local up = {}
  for backend, server, state in answer:gmatch("\n%d+ (%S+) %d+ (%S+) %S+ (%d+)") do
    up[backend .. "/" .. server] = state ~= "0"
  end
  return up
end

-- Keepalives notice a dead server only on an idle connection. This also cuts those that have sent something.
local looks_down = {}
local function cut_dead(up)
  for backend_name, backend in pairs(core.backends) do
    for name, server in pairs(backend.servers) do
      local id = backend_name .. "/" .. name
      looks_down[id] = up[id] and 0 or (looks_down[id] or 0) + 1
      if looks_down[id] >= LOOKS then server:shut_sess() end
    end
  end
end

core.register_task(function()
  while core.get_info().Stopping == 0 do core.msleep(1000) end
  send_on()
  while true do
    local up = servers_up()
    if up then cut_dead(up) end
    core.msleep(1000)
  end
end)
