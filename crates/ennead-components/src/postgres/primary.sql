-- What a `Primary` tells a replica, which logs in as `rewind`. It fails on any other instance.
SELECT json_build_object(
    'system', (SELECT system_identifier FROM pg_control_system()),
    'position', pg_current_wal_lsn() - '0/0',
    'timeline', ('x' || timeline)::bit(32)::int,
    'history', CASE timeline WHEN '00000001' THEN ''
        ELSE encode(pg_read_binary_file('pg_wal/' || timeline || '.history'), 'escape') END,
    'oldest', (SELECT name FROM pg_ls_dir('pg_wal', false, false) name WHERE name ~ '^[0-9A-F]{24}$'
        ORDER BY right(name, 16) COLLATE "C" LIMIT 1),
    'is_damaged', EXISTS (SELECT FROM pg_stat_database WHERE checksum_failures > 0))
FROM left(pg_walfile_name(pg_current_wal_lsn()), 8) timeline
