SELECT row_to_json(seen) FROM (SELECT
    pg_is_in_recovery() AS in_recovery,
    (SELECT timeline_id FROM pg_control_checkpoint()) AS timeline,
    current_setting('server_version') AS version,
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streaming,
    CASE WHEN pg_is_in_recovery() THEN (SELECT received_tli FROM pg_stat_wal_receiver) END AS received_timeline,
    CASE WHEN pg_is_in_recovery()
        THEN pg_wal_lsn_diff((SELECT latest_end_lsn FROM pg_stat_wal_receiver), pg_last_wal_replay_lsn())::bigint
    END AS lag_bytes,
    pg_is_in_recovery() AND pg_last_wal_receive_lsn() IS NULL AS replays_own_wal,
    (SELECT string_agg(format('it keeps %s of WAL for %s, which is away; beyond %s, that replica has to copy the database again',
            pg_size_pretty(pg_current_wal_lsn() - restart_lsn), replace(slot_name, '_', '-'), current_setting('max_slot_wal_keep_size')), '; ')
        FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active
            AND CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn() - restart_lsn > 2 ^ 26 END) AS kept,
    (SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming') AS replicas,
    (SELECT string_agg(application_name, ',' ORDER BY application_name)
        FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')) AS synchronous,
    (SELECT last_failed_wal FROM pg_stat_archiver WHERE NOT pg_is_in_recovery()
        AND last_failed_time > coalesce(last_archived_time, '-infinity')) AS unarchived,
    (SELECT coalesce(jsonb_agg(ARRAY[subname::text, format('%s follows its source: %s', datname, CASE
            WHEN is_paused THEN 'it was paused because the disk was nearly full; see docs/guide/move-in.md#disk-space'
            WHEN heard IS NULL THEN 'it is not connected'
            WHEN copying > 0 THEN 'tables are being copied'
            ELSE format('the last message from there is %s s old', extract(epoch FROM now() - heard)::int) END)] ORDER BY datname), '[]')
        FROM (SELECT datname, s.subname, min(last_msg_send_time) FILTER (WHERE relid IS NULL) AS heard, count(relid) AS copying,
                bool_or(subowner IN (SELECT oid FROM pg_roles WHERE rolname = 'import-' || datname AND NOT rolcanlogin)) AS is_paused
            FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid JOIN pg_stat_subscription ON subid = s.oid
            WHERE subenabled AND NOT pg_is_in_recovery() GROUP BY 1, 2) subscriptions) AS following,
    -- Not `pg_file_settings`: reading it marks settings as waiting for a restart. `ennead-slots.service` sets the exception.
    (SELECT string_agg(DISTINCT name[1], ', ')
        FROM regexp_matches(encode(pg_read_binary_file('postgresql.auto.conf', 0, 1000000, true), 'escape'), '^ *([A-Za-z0-9_.]+)', 'gn') name
        WHERE name[1] <> 'synchronized_standby_slots') AS overridden,
    -- The logins are those of `shares.sql` in ennead-database, without the one for migrations.
    (SELECT coalesce(jsonb_object_agg(datname, share), '{}')::text FROM (
        SELECT datname, jsonb_build_object('limit', max(rolconnlimit), 'open', coalesce(max(sessions), 0)) AS share
        FROM pg_database JOIN pg_roles r
            ON starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ '^(|_[0-9a-f]{7})$'
            OR datname = 'supabase' AND rolname IN ('authenticator', 'supabase_auth_admin', 'supabase_storage_admin')
        LEFT JOIN (SELECT usesysid, count(*) AS sessions FROM pg_stat_activity WHERE backend_type = 'client backend' GROUP BY 1) used
            ON usesysid = r.oid
        WHERE rolconnlimit > 0 GROUP BY 1) databases) AS shares,
    (SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend') AS connections) seen
