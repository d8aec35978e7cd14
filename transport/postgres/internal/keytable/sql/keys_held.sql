-- Returns the id of each resting key of queue $1, the job for which it rests, the milliseconds for which it stays blocked
-- or 0, and the job at its front, if it has one. It skips $2 keys, and stops at $3 keys or after $4 bytes.
SELECT id, held_job, blocked_millis, body FROM (
    SELECT known.*, body, sum(octet_length(body)) OVER (ROWS UNBOUNDED PRECEDING) - coalesce(octet_length(body), 0) AS bytes_before FROM (
        SELECT id, from_at, held_job, CASE WHEN blocked_at IS NULL THEN 0 ELSE extract(epoch FROM turn_at - now()) * 1000 END::bigint AS blocked_millis
        FROM {schema}.consumer_job_keys
        WHERE queue = $1 AND priority = 0 AND turn_at > now() AND isfinite(turn_at) AND held_job IS NOT NULL ORDER BY turn_at OFFSET $2 LIMIT $3) known
    LEFT JOIN LATERAL (SELECT body FROM {schema}.consumer_jobs
        WHERE key_id = known.id AND due_at >= known.from_at AND due_at < {filed_until} ORDER BY due_at, id LIMIT 1) job ON true) sized
WHERE coalesce(bytes_before, 0) < $4
