-- Takes $2 tokens from each of the buckets $1 that has so many, and no claims. The interval $3 and the tolerance $4 are microseconds.
-- It follows bucket.apply, and returns the buckets that it has changed.
INSERT INTO {schema}.consumer_rate_limits AS bucket (key, next_start_us, next_return_us, expires_at)
SELECT key, next_start_us, 0, 'epoch'::timestamptz + (floor(next_start_us) + 1e6) * interval '1 microsecond'
FROM unnest($1::text[], $2::float8[]) wanted (key, tokens),
    LATERAL (SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::float8 + tokens * $3::float8 AS next_start_us) first
WHERE NOT EXISTS (
    SELECT FROM {schema}.consumer_rate_limits claims
    WHERE claims.key = (wanted.key || ':claims') COLLATE "C" AND claims.expires_at > clock_timestamp()
)
ON CONFLICT (key) DO UPDATE SET (next_start_us, next_return_us, expires_at) = (
    SELECT next_start_us, CASE WHEN bucket.next_start_us < now THEN 0 ELSE bucket.next_return_us END,
        'epoch'::timestamptz + (floor(next_start_us) + 1e6) * interval '1 microsecond'
    FROM (SELECT (extract(epoch FROM clock_timestamp()) * 1e6)::float8 AS now) clock,
        LATERAL (SELECT greatest(bucket.next_start_us, now) + ($2::float8[])[array_position($1::text[], bucket.key)] * $3::float8 AS next_start_us) later
)
WHERE floor(((extract(epoch FROM clock_timestamp()) * 1e6)::float8 + $4::float8 - bucket.next_start_us) / $3::float8) + 1
    >= ($2::float8[])[array_position($1::text[], bucket.key)]
RETURNING key, next_start_us, (extract(epoch FROM clock_timestamp()) * 1e6)::float8
