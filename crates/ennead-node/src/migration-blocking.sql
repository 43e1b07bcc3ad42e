-- The transactions of this role that hold up another role's query, whether they have the lock or wait for it themselves.
-- Not counted: waits for an advisory lock that it has, and for other changes of the schema, which is all that a concurrent build holds up.
WITH queued AS MATERIALIZED (
    SELECT pid, waitstart, locktype, pg_blocking_pids(pid) AS blockers,
        -- Who waits for a row has a lock that names its table.
        coalesce(relation, (SELECT min(relation) FROM pg_locks own WHERE own.pid = wanted.pid AND locktype = 'tuple')) AS relation
    FROM pg_locks wanted JOIN pg_stat_activity USING (pid)
    WHERE NOT granted AND usename <> session_user AND mode <> 'ShareUpdateExclusiveLock')
SELECT DISTINCT ON (own.pid) own.pid || ' ' || own.xact_start, coalesce(relation::regclass::text, 'a table'),
    left(regexp_replace(own.query, '[[:space:][:cntrl:]]+', ' ', 'g'), 200), own.wait_event_type IS NOT DISTINCT FROM 'Lock',
    coalesce(extract(epoch FROM clock_timestamp() - greatest(waitstart, own.xact_start)), 0)::float8
FROM pg_stat_activity own JOIN queued ON own.pid = ANY (blockers)
WHERE own.usename = session_user AND own.xact_start IS NOT NULL AND (locktype <> 'advisory' OR own.wait_event_type = 'Lock')
ORDER BY own.pid, waitstart
