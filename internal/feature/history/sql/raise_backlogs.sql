-- Raises the current buckets of the processes $1 to the counts $2 to $5, in which -1 is unknown.
-- $6 has the step of each resolution, and $7 the lifetime of its buckets, in seconds.
INSERT INTO {schema}.consumer_history_backlog AS stored (process, step, starts_at, ready, in_flight, delayed, dead_letters, expires_at)
SELECT process, make_interval(secs => step), to_timestamp(start), ready, in_flight, delayed, dead_letters, to_timestamp(start + lifetime)
FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[]) sample (process, ready, in_flight, delayed, dead_letters),
    unnest($6::bigint[], $7::bigint[]) resolution (step, lifetime),
    LATERAL (SELECT floor(extract(epoch FROM now()))::bigint / step * step AS start) bucket
WHERE {settings} AND greatest(ready, in_flight, delayed, dead_letters) >= 0
ORDER BY process COLLATE "C", step
ON CONFLICT (process, step, starts_at) DO UPDATE SET
    ready = greatest(stored.ready, excluded.ready),
    in_flight = greatest(stored.in_flight, excluded.in_flight),
    delayed = greatest(stored.delayed, excluded.delayed),
    dead_letters = greatest(stored.dead_letters, excluded.dead_letters)
WHERE excluded.ready > stored.ready OR excluded.in_flight > stored.in_flight
    OR excluded.delayed > stored.delayed OR excluded.dead_letters > stored.dead_letters
