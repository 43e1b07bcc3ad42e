SELECT jsonb_build_object(
    'waits', pg_get_wal_replay_pause_state() <> 'not paused' OR coalesce(
        wait_event_type IN ('Lock', 'BufferPin', 'Activity', 'Timeout') OR wait_event LIKE 'Recovery%', false),
    'receiver', (SELECT pid FROM pg_stat_wal_receiver),
    'received', (pg_last_wal_receive_lsn() - '0/0')::bigint,
    'replayed', (pg_last_wal_replay_lsn() - '0/0')::bigint)
FROM pg_stat_activity WHERE backend_type = 'startup' AND pg_is_in_recovery()
