-- Returns the limit that leaves this user the fewest further connections, how many count towards it, and how many of
-- those are ours. A limit that is four fifths used comes first. Any user may read these columns of all sessions.
WITH sessions AS (
    SELECT datid, usesysid, application_name IN ('consumer', nullif(current_setting('application_name'), '')) AS is_ours
    FROM pg_stat_get_activity(NULL)
    WHERE datid IS NOT NULL AND usesysid IS NOT NULL
), limits (setting, allowed, of_user, of_database) AS (
    SELECT 'max_connections',
        current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
            - coalesce(current_setting('reserved_connections', true)::int, 0), -- PostgreSQL 16 has added it.
        NULL::oid, NULL::oid
    UNION ALL
    SELECT format('the CONNECTION LIMIT of user %s', rolname), rolconnlimit, oid, NULL
    FROM pg_roles
    WHERE rolname = session_user AND rolconnlimit >= 0 AND NOT rolsuper
    UNION ALL
    SELECT format('the CONNECTION LIMIT of database %s', datname), datconnlimit, NULL, oid
    FROM pg_database
    WHERE datname = current_database() AND datconnlimit >= 0
)
SELECT setting, allowed, used, ours
FROM limits, LATERAL (
    SELECT count(*)::int AS used, count(*) FILTER (WHERE is_ours)::int AS ours
    FROM sessions
    WHERE usesysid = coalesce(of_user, usesysid) AND datid = coalesce(of_database, datid)) counts
ORDER BY used >= 0.8 * allowed DESC, allowed - used
LIMIT 1
