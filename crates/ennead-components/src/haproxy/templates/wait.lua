-- Written by ennead. Holds a request for up to 20 seconds, until its address has fewer active requests than the limit.
-- A request that waits here takes a tenth of the memory of one whose answer is not read.
core.register_action("wait_for_turn", { "http-req" }, function(txn, limit)
  for _ = 1, 40 do
    -- Requests that came together must not all look at the same moment.
    core.msleep(math.random(1, 1000))
    if (txn.f:sc2_conn_cur("active") or 0) < tonumber(limit) then
      txn:unset_var("txn.waits")
      return
    end
  end
end, 1)
