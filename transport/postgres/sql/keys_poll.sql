-- Returns the seconds until queue $1 has a job for the intake, and until one of its keys has a turn. Each is NULL if that is
-- not within $2 microseconds. It starts at the time $3. $4 includes held jobs, and $5 has the keys to pass over.
SELECT
    (SELECT extract(epoch FROM greatest(min(due_at), now()) - now())::float8 FROM {each_level}, {unfiled_ranges}, LATERAL (
        SELECT due_at FROM {schema}.consumer_jobs
        WHERE queue = $1 AND priority = level AND due_at BETWEEN greatest(low, $3::timestamptz) AND least(high, now() + $2::bigint * interval '1 microsecond')
            AND (owner IS NULL OR $4::boolean AND owner = 0)
        ORDER BY due_at LIMIT 1) job HAVING count(*) > 0),
    (SELECT extract(epoch FROM greatest(min(turn_at), now()) - now())::float8 FROM {each_level}, LATERAL (
        SELECT turn_at FROM {schema}.consumer_job_keys
        WHERE queue = $1 AND priority = level AND turn_at BETWEEN $3 AND now() + $2 * interval '1 microsecond' AND isfinite(turn_at)
            AND claim IS NULL AND key <> ALL ($5::text[])
        ORDER BY turn_at LIMIT 1) turn HAVING count(*) > 0)
