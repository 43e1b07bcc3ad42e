-- Written by ennead. Cuts the sessions with a server that is down, in the backends that `lua-load` names.
-- In HAProxy 3.0, `on-marked-down shutdown-sessions` leaves clients that are just connecting without an answer for ever.
-- So this first lets them move on to another server. That needs `timeout connect 500ms` and `option redispatch 1`.
local is_named = {}
for _, backend in ipairs({ ... }) do is_named[backend] = true end

core.event_sub({ "SERVER_DOWN" }, function(_, event)
  local server = event.reference
  if server == nil or not is_named[event.proxy_name] then return end
  core.register_task(function()
    core.msleep(700)
    if server:get_stats().status:sub(1, 2) ~= "UP" then server:shut_sess() end
  end)
end)
