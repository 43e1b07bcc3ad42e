-- Written by ennead. After a reload, the old process makes no checks, so a login that waits there would never find the next primary,
-- and the pooler starts no other. This sends its next try to the new process. Open connections stay.
core.register_task(function()
  while core.get_info().Stopping == 0 do core.msleep(1000) end
  for name, server in pairs(core.backends.primary.servers) do
    server:set_weight(name == "successor" and "1" or "0")
  end
end)
