-- Written by ennead. Keeps reads away from replicas that fail the check of the backend `fresh`, and spares Patroni
-- the checks of unused ones.
-- `lua-load` names the backend for reads, the one that finds the primary, and perhaps a second one for reads.
local reads, writes, more_reads = ...
-- Longer than a query can hold up the replay (`max_standby_streaming_delay`).
local STALLED_S = 120

core.register_task(function()
  local fresh, positions, stalled_s = core.backends.fresh, {}, {}
  -- After a reload, the old process makes no checks, so every replica would seem stalled.
  while core.get_info().Stopping == 0 do
    -- Old rows are better than none.
    local has_choice = fresh:get_srv_act() + core.backends[writes]:get_srv_act() > 0

    for name, judge in pairs(fresh.servers) do
      local check = judge:get_stats()
      local is_behind = has_choice and check.status:sub(1, 2) ~= "UP"

      -- A failed check says how far the replica has replayed. The text is empty while the next check runs.
      local position = check.last_chk ~= "" and check.last_chk or positions[name]
      -- A replica that advances will catch up, so its sessions stay.
      local is_stalled = is_behind and position == positions[name]
      positions[name], stalled_s[name] = position, is_stalled and (stalled_s[name] or 0) + 1 or 0

      for _, backend in ipairs({ reads, more_reads }) do
        local server = core.backends[backend].servers[name]
        server:set_weight(is_behind and "0" or "1")
        if stalled_s[name] >= STALLED_S then server:shut_sess() end
      end

      -- While nobody reads from a fresh replica, the slower check of `fresh` does for both.
      local server = core.backends[reads].servers[name]
      local is_unused = server:get_cur_sess() == 0
        and not (more_reads and core.backends[more_reads].servers[name]:get_cur_sess() > 0)
      local status = is_unused and check.status == "UP" and server:get_stats().status
      if status == "UP" or status == "no check" then server:check_disable() else server:check_enable() end
    end
    core.msleep(1000)
  end
end)
