-- Takes up to $2 requests whose IDs are not in $1, and whose bodies have up to $5 bytes together.
-- $3 and $4 limit attempts and milliseconds. No body of more than $6 bytes is sent.
WITH waiting AS (
    SELECT id, bytes FROM net.http_request_queue, least(coalesce(octet_length(body), 0), $6) bytes
    WHERE taken_until < now() AND id <> ALL ($1) AND bytes <= $5::int
    ORDER BY id LIMIT $2 FOR UPDATE OF http_request_queue SKIP LOCKED),
taken AS (
    UPDATE net.http_request_queue
    SET attempts = least(attempts, $3) + 1,
        taken_until = now() + make_interval(secs => least(timeout_milliseconds, $4) / 1000 + 30)
    WHERE id = ANY (ARRAY(
        SELECT id FROM (SELECT id, sum(bytes) OVER (ORDER BY id) FROM waiting) sums WHERE sum <= $5))
    RETURNING *, CASE WHEN attempts > $3 THEN format('the sender ended %s times during this request', $3)
        ELSE net._excess(method, url, params, headers, body) END AS refusal)
-- The owner can put anything into the queue. Nothing of a refused request reaches the pod.
SELECT id, refusal, allowed.*
FROM taken LEFT JOIN LATERAL (
    SELECT method, url, params::text, headers::text, body, timeout_milliseconds
    WHERE refusal IS NULL OFFSET 0) allowed ON true
ORDER BY id
