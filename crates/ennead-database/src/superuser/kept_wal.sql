-- The `State` of the WAL that an instance keeps for others.
SELECT json_build_object(
    'port', current_setting('port')::int,
    'directory', current_setting('data_directory'),
    'held', (SELECT greatest(0, max(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn))
        FROM pg_get_replication_slots() WHERE invalidation_reason IS NULL),
    'queued', (SELECT count(*) * pg_size_bytes(current_setting('wal_segment_size'))
        FROM pg_ls_dir('pg_wal/archive_status') name WHERE name LIKE '%.ready' AND NOT pg_is_in_recovery()),
    'lost', ARRAY(SELECT slot_name FROM pg_get_replication_slots() WHERE slot_type = 'physical' AND invalidation_reason IS NOT NULL),
    'away', ARRAY(SELECT slot_name FROM pg_get_replication_slots()
        WHERE slot_type = 'physical' AND invalidation_reason IS NULL AND coalesce(xmin, catalog_xmin) IS NOT NULL
            AND inactive_since < now() - interval '1 min' AND NOT pg_is_in_recovery()))
