-- The `State` of an instance's logical slots. Patroni keeps a copy of the cluster's settings in the data directory.
SELECT json_build_object(
    'is_replica', pg_is_in_recovery(),
    'declared', ARRAY(SELECT key FROM json_each(pg_read_file('patroni.dynamic.json')::json -> 'slots')
        WHERE value ->> 'type' IS DISTINCT FROM 'physical'),
    'quorum', current_setting('synchronous_standby_names'),
    'awaited', current_setting('synchronized_standby_slots'),
    'port', current_setting('port')::int,
    'slots', ARRAY(SELECT json_build_object('name', slot_name, 'failover', failover, 'active', active,
            'is_lost', invalidation_reason IS NOT NULL)
        FROM pg_get_replication_slots() WHERE slot_type = 'logical' AND NOT temporary))
