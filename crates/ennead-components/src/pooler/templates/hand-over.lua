-- Written by ennead. After a reload, the old process makes no checks, so it relies on the new one.

-- A connection that waits in the old process would never find the next primary. This sends its next try to the new process.
local function send_on()
  for _, backend in pairs(core.backends) do
    local servers = backend.servers
    for name, server in pairs(servers.successor and servers or {}) do
      server:set_weight(name == "successor" and "1" or "0")
    end
  end
end

core.register_task(function()
  while core.get_info().Stopping == 0 do core.msleep(1000) end
  send_on()
end)
