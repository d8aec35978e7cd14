-- Claims each name in $1 that nobody has claimed within $2, for a row that lasts $3. It returns those names.
INSERT INTO {schema}.consumer_history_samplers AS stored (process, claimed_at, expires_at)
SELECT DISTINCT name COLLATE "C", now(), now() + $3::interval
FROM unnest($1::text[]) name
-- Most callers lose. This spares them the row lock, which is a write.
WHERE {settings} AND NOT EXISTS (
    SELECT FROM {schema}.consumer_history_samplers
    WHERE process = name AND claimed_at > now() - $2::interval AND claimed_at < now() + $2::interval)
ORDER BY 1
ON CONFLICT (process) DO UPDATE SET claimed_at = excluded.claimed_at, expires_at = excluded.expires_at
WHERE stored.claimed_at <= now() - $2::interval OR stored.claimed_at >= now() + $2::interval
RETURNING process
