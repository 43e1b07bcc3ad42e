-- The number of large objects and, if $1 is true, a digest. It reads them in parts, because one may be larger than any value.
SELECT concat_ws(' ', count(DISTINCT oid), sum(('x' || left(md5(
    CASE WHEN $1::bool THEN ROW(oid, start, md5(lo_get(oid, start, 1 << 20)))::text ELSE oid::text END), 16))::bit(64)::bigint))
FROM pg_largeobject_metadata, generate_series(0,
    CASE WHEN $1::bool THEN (SELECT lo_lseek64(file, 0, 2) + lo_close(file) FROM lo_open(oid, 262144) file) ELSE 0 END, 1 << 20) start
