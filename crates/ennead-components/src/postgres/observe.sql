SELECT row_to_json(seen) FROM (SELECT
    -- A checkpoint may be older than the timeline that is being received.
    coalesce((SELECT received_tli FROM pg_stat_wal_receiver WHERE in_recovery), (SELECT timeline_id FROM pg_control_checkpoint())) AS timeline,
    current_setting('server_version') AS version,
    CASE WHEN in_recovery THEN EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') END AS streaming,
    (SELECT greatest(latest_end_lsn - pg_last_wal_replay_lsn(), 0)::bigint
        FROM pg_stat_wal_receiver WHERE in_recovery AND latest_end_lsn IS NOT NULL) AS lag_bytes,
    in_recovery AND pg_last_wal_receive_lsn() IS NULL AS replays_own_wal,
    ARRAY(SELECT jsonb_build_object('name', slot_name, 'is_logical', slot_type = 'logical', 'is_active', active,
            'is_lost', invalidation_reason IS NOT NULL,
            'bytes', CASE WHEN in_recovery THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn)
        FROM pg_replication_slots) AS slots,
    pg_size_bytes(current_setting('max_slot_wal_keep_size')) AS slot_limit_bytes,
    (SELECT max(greatest(age(datfrozenxid), mxid_age(datminmxid))) FROM pg_database) AS xid_age,
    -- Only harmless characters of a name are kept. The tables that all databases share have the OID 0.
    (SELECT jsonb_build_object('copy', extract(epoch FROM (pg_stat_file('PG_VERSION')).change)::bigint,
            'databases', jsonb_object_agg(datid, jsonb_build_object('failures', coalesce(checksum_failures, 0),
                'name', regexp_replace(coalesce(datname, 'postgres'), '[^A-Za-z0-9_.-]', '?', 'g'))))
        FROM pg_stat_database) AS checksums,
    CASE WHEN NOT in_recovery THEN (SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming') END AS replicas,
    ARRAY(SELECT application_name FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum') ORDER BY 1) AS synchronous,
    -- Each instance of the spec has a physical slot in the cluster's settings.
    CASE WHEN NOT in_recovery AND NOT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')) THEN
        CASE WHEN current_setting('synchronous_standby_names') <> '' THEN 'waits'
        WHEN jsonb_array_length(jsonb_path_query_array(pg_read_file('patroni.dynamic.json', 0, 1000000, true)::jsonb,
            '$.slots.* ? (@.type == "physical")')) > 1 THEN 'commits' END END AS alone,
    (SELECT last_failed_wal FROM pg_stat_archiver WHERE NOT in_recovery
        AND last_failed_time > coalesce(last_archived_time, '-infinity')) AS unarchived,
    ARRAY(SELECT jsonb_build_object('name', s.subname, 'database', datname, 'is_copying', count(relid) > 0,
            'silent_s', extract(epoch FROM now() - min(last_msg_send_time) FILTER (WHERE relid IS NULL))::int,
            'is_paused', bool_or(subowner IN (SELECT oid FROM pg_roles WHERE rolname = 'import-' || datname AND NOT rolcanlogin)))
        FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid JOIN pg_stat_subscription ON subid = s.oid
        WHERE subenabled AND NOT in_recovery GROUP BY datname, s.subname) AS following,
    -- Not `pg_file_settings`: reading it marks settings as waiting for a restart. `ennead-slots.service` sets the exception.
    ARRAY(SELECT DISTINCT name[1]
        FROM regexp_matches(encode(pg_read_binary_file('postgresql.auto.conf', 0, 1000000, true), 'escape'), '^ *([A-Za-z0-9_.]+)', 'gn') name
        WHERE name[1] <> 'synchronized_standby_slots' ORDER BY 1) AS overridden,
    -- The logins are those of `shares.sql` in ennead-database, without the one for migrations.
    (SELECT coalesce(jsonb_object_agg(datname, share), '{}') FROM (
        SELECT datname, jsonb_build_object('limit', max(rolconnlimit), 'open', coalesce(max(sessions), 0)) AS share
        FROM pg_database JOIN pg_roles r
            ON starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ '^(|_[0-9a-f]{7})$'
            OR datname = 'supabase' AND rolname IN ('authenticator', 'supabase_auth_admin', 'supabase_storage_admin')
        LEFT JOIN (SELECT usesysid, count(*) AS sessions FROM pg_stat_activity WHERE backend_type = 'client backend' GROUP BY 1) used
            ON usesysid = r.oid
        WHERE rolconnlimit > 0 GROUP BY 1) databases) AS shares,
    -- The sessions at the head of a queue that has waited for ten seconds. Some programs wait for an advisory lock all their life.
    ARRAY(SELECT jsonb_build_object('pid', pid, 'database', regexp_replace(datname, '[^A-Za-z0-9_.-]', '?', 'g'),
            'open_s', coalesce(extract(epoch FROM now() - xact_start)::int, 0))
        FROM pg_stat_activity WHERE wait_event_type IS DISTINCT FROM 'Lock' AND datname IS NOT NULL AND pid IN (
            SELECT unnest(pg_blocking_pids(pid)) FROM (SELECT pid FROM pg_locks
                WHERE waitstart < now() - interval '10 s' AND locktype <> 'advisory' ORDER BY waitstart LIMIT 10) waiting)
        ORDER BY xact_start LIMIT 3) AS blockers,
    -- After the crash of one process, the postmaster starts all others again.
    (SELECT extract(epoch FROM now() - backend_start)::bigint FROM pg_stat_activity
        WHERE backend_type = 'checkpointer' AND backend_start > pg_postmaster_start_time() + interval '5 s') AS since_crash_s,
    (SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend') AS connections
FROM pg_is_in_recovery() in_recovery) seen
