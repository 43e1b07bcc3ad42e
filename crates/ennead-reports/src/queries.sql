-- One row of JSON. The setting `ennead.query` chooses a query by its ID.
WITH queries AS (
    -- Without the platform's own, which run as the superuser, in its databases, or as the probe of `app`.
    SELECT queryid::text AS id, datname AS database, sum(total_exec_time) AS total_ms, sum(calls)::bigint AS calls,
        sum(total_exec_time) / sum(calls) AS mean_ms, sum(rows)::bigint AS rows, coalesce(min(left(query, 10000)), '') AS text
    FROM public.pg_stat_statements JOIN pg_database d ON d.oid = dbid
    WHERE userid NOT IN (SELECT oid FROM pg_roles WHERE rolsuper) AND datname NOT IN ('postgres', 'ennead-platform')
        AND (datname = 'app' AND query ~ 'pg_logical_emit_message|^SELECT [$]1$') IS NOT TRUE
        AND calls > 0 AND queryid = coalesce(current_setting('ennead.query', true)::bigint, queryid)
    GROUP BY queryid, datname ORDER BY total_ms DESC LIMIT 20
), activity AS (
    SELECT *, CASE WHEN wait_event_type = 'Lock' THEN pg_blocking_pids(pid) ELSE '{}' END AS blocked_by
    FROM pg_stat_activity WHERE leader_pid IS NULL AND pid <> pg_backend_pid()
), sessions AS (
    SELECT pid, blocked_by, coalesce(datname, '') AS database, coalesce(usename, backend_type) AS "user",
        coalesce(state, '') AS state,
        greatest(extract(epoch FROM now() - coalesce(xact_start, state_change)), 0)::bigint AS seconds,
        CASE WHEN query ~* '\m(alter|create)\M.*\mpassword\M' THEN '(hidden: it may contain a password)' ELSE query END AS text
    FROM activity, LATERAL (SELECT pid IN (SELECT unnest(blocked_by) FROM activity) AS blocks) others
    -- An idle session can hold an advisory lock.
    WHERE blocks OR blocked_by <> '{}'
        OR state <> 'idle' AND backend_type <> 'walsender' AND datname NOT IN ('postgres', 'ennead-platform')
    -- First those that make others wait, and do not wait themselves.
    ORDER BY blocks AND blocked_by = '{}' DESC, blocks DESC, seconds DESC, pid LIMIT 50
)
SELECT json_build_object('since', stats_reset,
    'queries', ARRAY(SELECT it FROM queries it), 'sessions', ARRAY(SELECT it FROM sessions it))
FROM public.pg_stat_statements_info
