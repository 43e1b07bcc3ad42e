-- The transactions at the head of a queue for a lock, and the logins that are at their limit.
WITH sessions AS MATERIALIZED (
    SELECT pid, usesysid, xact_start, state, query, query_start, wait_event_type IS NOT DISTINCT FROM 'Lock' AS waits,
        coalesce(nullif(application_name, ''), backend_type) AS application
    FROM pg_stat_get_activity(NULL) WHERE leader_pid IS NULL
), waiting AS (
    SELECT pid, application, unnest(pg_blocking_pids(pid)) AS blocker FROM sessions WHERE waits AND query_start < now() - interval '1s'
), described AS NOT MATERIALIZED (
    SELECT *, format('%s (%s, process %s, %s for %s s): %s', application, pg_get_userbyid(usesysid), pid, state,
        extract(epoch FROM now() - coalesce(xact_start, query_start))::bigint,
        CASE WHEN query ~* '\m(alter|create)\M.*\mpassword\M' THEN '(hidden: it may contain a password)' ELSE left(query, 1000) END) AS who
    FROM sessions
)
SELECT concat(head.pid, head.xact_start) AS key,
    format('a lock holds up %s, blocked by %s', string_agg(DISTINCT waiting.application, ', '), head.who) AS text
FROM waiting JOIN described head ON head.pid = blocker GROUP BY head.pid, head.xact_start, head.who, head.waits
-- One that waits itself is a culprit too if others queue up behind it, as behind ALTER TABLE.
HAVING NOT head.waits OR head.pid IN (SELECT pid FROM sessions WHERE query !~* '^\s*(select|insert|update|delete|with)')
UNION ALL
SELECT rolname::text, format('%s is at its limit of %s connections, of which %s has most; the oldest is %s', rolname, rolconnlimit,
    (SELECT mode() WITHIN GROUP (ORDER BY application) FROM sessions WHERE usesysid = login.oid),
    (SELECT who FROM described WHERE usesysid = login.oid ORDER BY state = 'idle', xact_start, query_start LIMIT 1))
FROM pg_roles login JOIN (SELECT usesysid, count(*) AS used FROM sessions GROUP BY 1) counted ON usesysid = login.oid
WHERE rolconnlimit > 0 AND used >= rolconnlimit
