-- Replaces the heartbeat of the known host $1, and records the call as nextContact does. It changes no row for a new host.
WITH beat AS (
    UPDATE {schema}.consumer_hosts
    SET name = $2, heartbeat = $3, seen_at = date_trunc('milliseconds', now()), expires_at = date_trunc('milliseconds', now()) + $4::interval
    WHERE id = $1 AND expires_at > now()
    RETURNING seen_at
)
INSERT INTO {schema}.consumer_fleet_contact AS stored (name, called_at, gap_from, gap_to, expires_at)
SELECT $5, seen_at, 'epoch', seen_at, seen_at + $6::interval FROM beat
ON CONFLICT (name) DO UPDATE SET called_at = excluded.called_at, expires_at = excluded.expires_at,
    gap_from = CASE WHEN stored.expires_at <= now() THEN excluded.gap_from
        WHEN excluded.called_at - stored.called_at > $7::interval THEN stored.called_at ELSE stored.gap_from END,
    gap_to = CASE WHEN excluded.called_at - stored.called_at > $7::interval THEN excluded.gap_to ELSE stored.gap_to END
