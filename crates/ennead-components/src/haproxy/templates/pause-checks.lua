-- Written by ennead. In the backends that `lua-load` names, only the primary passes the check. While it does, the others are not
-- asked. Its first failure resumes their checks, before it counts as down.
local is_named = {}
for _, backend in ipairs({ ... }) do is_named[backend] = true end

-- This looks at all servers, so the order of events does not matter.
core.event_sub({ "SERVER_CHECK", "SERVER_STATE" }, function(_, event)
  if not is_named[event.proxy_name] then return end
  local servers, statuses, has_primary = core.backends[event.proxy_name].servers, {}, false
  for name, server in pairs(servers) do
    statuses[name] = server:get_stats().status
    -- After a failure, it is "UP 1/2". One that a guard has marked up while its checks were paused has "no check".
    has_primary = has_primary or statuses[name] == "UP"
  end

  for name, server in pairs(servers) do
    if has_primary and statuses[name] == "DOWN" then server:check_disable() else server:check_enable() end
  end
end)
