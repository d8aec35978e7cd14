-- Takes $2 tokens from each of the buckets $1 that has so many, and no claims. Their intervals $3 and tolerances $4 are microseconds.
-- It follows bucket.apply, and returns the buckets that it has changed.
INSERT INTO {schema}.consumer_rate_limits AS bucket (key, next_start_us, next_return_us, expires_at)
SELECT key, next_start_us, 0, 'epoch'::timestamptz + (floor(next_start_us) + 1e6) * interval '1 microsecond'
FROM unnest($1::text[], $2::float8[], $3::float8[]) wanted (key, tokens, interval_us),
    LATERAL (SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::float8 + tokens * interval_us AS next_start_us) first
WHERE NOT EXISTS (
    SELECT FROM {schema}.consumer_rate_limits claims
    WHERE claims.key = (wanted.key || ':claims') COLLATE "C" AND claims.expires_at > clock_timestamp()
)
ON CONFLICT (key) DO UPDATE SET (next_start_us, next_return_us, expires_at) = (
    SELECT next_start_us, CASE WHEN bucket.next_start_us < now THEN 0 ELSE bucket.next_return_us END,
        'epoch'::timestamptz + (floor(next_start_us) + 1e6) * interval '1 microsecond'
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::float8 AS now, array_position($1::text[], bucket.key) AS i) clock,
        LATERAL (SELECT greatest(bucket.next_start_us, now) + ($2::float8[])[i] * ($3::float8[])[i] AS next_start_us) later
)
WHERE (
    SELECT floor(((extract(epoch FROM clock_timestamp()) * 1e6)::float8 + ($4::float8[])[i] - bucket.next_start_us) / ($3::float8[])[i]) + 1
        >= ($2::float8[])[i]
    FROM array_position($1::text[], bucket.key) i
)
RETURNING key, next_start_us, (extract(epoch FROM clock_timestamp()) * 1e6)::float8
