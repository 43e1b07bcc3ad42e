-- Written by ennead. Keeps reads away from replicas that fail the check of the backend `fresh`, and spares Patroni
-- the checks of unused ones.
-- `lua-load` names the admin socket, the backend for reads, the one that finds the primary, and perhaps a second one for reads.
local admin_socket, reads, writes, more_reads = ...
-- Longer than a query can hold up the replay (`max_standby_streaming_delay`).
local STALLED_S = 120
-- `fresh` gets no traffic, so its weights are free to tell older processes which replicas are stalled.
local STALLED_WEIGHT = "2"
-- Rounds without a reader after which a replica counts as unused: enough for the checks to find a dead one.
local UNUSED_ROUNDS = 10

-- While nobody reads from a replica, and nothing says that it has changed, the slower check of `fresh` does for both.
local totals, unused_rounds = {}, {}
local function pause_if_unused(name, is_fresh)
  local open, total = 0, 0
  for _, backend in ipairs({ reads, more_reads }) do
    local stats = core.backends[backend].servers[name]:get_stats()
    open, total = open + stats.scur, total + stats.stot
  end

  -- Only a load balancer reads through poolers.
  local poolers = core.backends.poolers
  local is_in_doubt = not is_fresh or core.backends[writes].servers[name]:get_stats().status ~= "DOWN"
    or (poolers and poolers.servers[name]:get_stats().status ~= "UP")
  local is_unused = open == 0 and total == totals[name] and not is_in_doubt
  totals[name], unused_rounds[name] = total, is_unused and unused_rounds[name] + 1 or 0

  local server = core.backends[reads].servers[name]
  local status = unused_rounds[name] >= UNUSED_ROUNDS and server:get_stats().status
  if status == "UP" or status == "no check" then server:check_disable() else server:check_enable() end
end

local function cut_readers(name)
  for _, backend in ipairs({ reads, more_reads }) do
    local server = core.backends[backend].servers[name]
    if server then server:shut_sess() end
  end
end

-- Cuts the sessions that this process keeps after a reload, if the newest process finds their replica stalled.
local function follow_successor()
  local socket = core.tcp()
  socket:settimeout(1)
  local answer = socket:connect("unix@" .. admin_socket) and socket:send("show servers state fresh\n") and socket:receive("*a")
  socket:close()

  for name, weight in (answer or ""):gmatch("\n%d+ fresh %d+ (%S+) %S+ %d+ %d+ (%d+)") do
    if weight == STALLED_WEIGHT then cut_readers(name) end
  end
end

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
        core.backends[backend].servers[name]:set_weight(is_behind and "0" or "1")
      end
      judge:set_weight(stalled_s[name] >= STALLED_S and STALLED_WEIGHT or "1")
      if stalled_s[name] >= STALLED_S then cut_readers(name) end
      pause_if_unused(name, check.status == "UP")
    end
    core.msleep(1000)
  end

  while true do
    follow_successor()
    core.msleep(1000)
  end
end)
