# Written by ennead. The time of applications' queries that have been slow, for the alert SlowQuery.
# A query's text may contain values, so it is never read here: its ID is a hash of its structure.
pg_query:
  master: true
  query: |
    SELECT regexp_replace(datname, '[^A-Za-z0-9_.-]', '?', 'g') AS datname, queryid::text,
        sum(calls)::float8 AS calls_total, sum(total_exec_time) / 1000 AS seconds_total
    FROM public.pg_stat_statements(showtext => false) JOIN pg_database d ON d.oid = dbid
    WHERE userid NOT IN (SELECT oid FROM pg_roles WHERE rolsuper) AND datname NOT IN ('postgres', 'ennead-platform')
    GROUP BY 1, 2 HAVING max(max_exec_time) > 100 AND sum(total_exec_time) > 1000
    ORDER BY seconds_total DESC LIMIT 500
  metrics:
    - datname: { usage: LABEL }
    - queryid: { usage: LABEL }
    - calls_total: { usage: COUNTER, description: How often the query has run to its end. }
    - seconds_total: { usage: COUNTER, description: How long those runs took. }
