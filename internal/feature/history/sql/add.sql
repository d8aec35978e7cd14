-- Applies the write $4 of the known writer $3 to the buckets of the process $5, as tryToAdd does. The write has the age $6.
-- It returns no row and changes nothing in the rare cases: another host has the lock ($1, $2), the writer is new, the write
-- is a repeat, a row has expired early, or a bucket would have more than $7 named types.
--
-- $8 has the step of each resolution, and $9 the lifetime of its buckets, in seconds. The other arguments have an element for
-- each series, and are named below. The snapshot precedes the lock, so in a race a bucket can get a few named types more.
WITH bucket AS MATERIALIZED (
    SELECT make_interval(secs => step) AS step, to_timestamp(start) AS starts_at, to_timestamp(start + lifetime) AS expires_at
    FROM unnest($8::bigint[], $9::bigint[]) resolution (step, lifetime),
        LATERAL (SELECT floor(extract(epoch FROM now() - $6::interval))::bigint / step * step AS start) first
    WHERE to_timestamp(start + lifetime) > now()
), added AS MATERIALIZED (
    SELECT bucket.*, part.*, part.is_named AND found.expires_at IS NULL AS is_new,
        found.named_types, found.expires_at <= now() AS has_expired
    FROM bucket CROSS JOIN unnest($10::text[], $11::bool[], $12::bigint[], $13::bigint[], $14::bigint[], $15::bigint[], $16::float8[], $17::float8[], $18::text[])
        AS part (series, is_named, completed, discarded, dead, retried, wait_nanoseconds, run_nanoseconds, histograms)
    LEFT JOIN LATERAL (SELECT named_types, expires_at FROM {schema}.consumer_history
        WHERE process = $5::text AND step = bucket.step AND series = part.series AND starts_at = bucket.starts_at LIMIT 1) found ON true
), admitted AS (
    UPDATE {schema}.consumer_history_writers SET sequence = $4::bigint, expires_at = to_timestamp(
        floor(extract(epoch FROM now()))::bigint / $8[cardinality($8)] * $8[cardinality($8)] + $9[cardinality($9)])
    WHERE {settings} AND process = $5 AND writer = $3::text AND sequence < $4 AND expires_at > now()
        AND NOT EXISTS (SELECT FROM added GROUP BY step HAVING bool_or(has_expired) OR coalesce(max(named_types), 0) + sum(is_new::int) > $7::bigint)
        AND (SELECT pg_try_advisory_xact_lock($1::text::regclass::oid::int, $2::int))
    RETURNING true
), written AS (
    INSERT INTO {schema}.consumer_history AS stored
        (process, step, series, starts_at, completed, discarded, dead, retried, wait_nanoseconds, run_nanoseconds, histograms, named_types, expires_at)
    SELECT $5, step, series, starts_at, completed, discarded, dead, retried, wait_nanoseconds, run_nanoseconds, histograms,
        CASE series WHEN 'total' THEN (SELECT count(*) FROM added other WHERE other.step = added.step AND other.is_new) ELSE 0 END, expires_at
    FROM added, admitted
    ON CONFLICT (process, step, series, starts_at) DO UPDATE SET
        completed = stored.completed + excluded.completed, discarded = stored.discarded + excluded.discarded,
        dead = stored.dead + excluded.dead, retried = stored.retried + excluded.retried,
        wait_nanoseconds = stored.wait_nanoseconds + excluded.wait_nanoseconds, run_nanoseconds = stored.run_nanoseconds + excluded.run_nanoseconds,
        named_types = stored.named_types + excluded.named_types,
        histograms = (
            SELECT coalesce(string_agg(bin || ':' || jobs || ',', ''), '')
            FROM (SELECT split_part(pair, ':', 1) AS bin, sum(split_part(pair, ':', 2)::bigint) AS jobs
                FROM unnest(string_to_array(stored.histograms || excluded.histograms, ',')) pair WHERE pair <> '' GROUP BY 1) bins)
)
SELECT true FROM admitted
