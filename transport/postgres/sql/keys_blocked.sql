-- Returns the $2 keys of queue $1 that are blocked longest: the key, its failed job, the jobs behind that (up to $3) and the seconds.
SELECT key, coalesce(held_job, ''), greatest(jobs - 1, 0), extract(epoch FROM now() - blocked_at)::float8
FROM (SELECT * FROM {schema}.consumer_job_keys WHERE queue = $1 AND blocked_at IS NOT NULL ORDER BY blocked_at LIMIT $2) known, LATERAL (
    SELECT count(*) AS jobs FROM (
        SELECT FROM {schema}.consumer_jobs WHERE key_id = known.id AND due_at >= known.from_at AND due_at < {filed_until} ORDER BY due_at, id LIMIT $3) job) counted
WHERE jobs > 0
