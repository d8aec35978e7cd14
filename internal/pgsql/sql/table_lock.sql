-- Describes a lock that stops the writes to one of consumer's tables in the given schema, or in the search_path if that
-- is empty. A session that only waits for such a lock stops them too. Of its statement, only the command is shown,
-- because the rest may hold users' data. Without the role pg_monitor, that of another user is hidden.
SELECT format('table %s is locked by PostgreSQL''s process %s', c.relname, coalesce(l.pid::text, 'of a prepared transaction'))
    || coalesce(' (' || upper(substring(a.query FROM '(?i)^\s*(create (?:unique )?index|alter table|drop index|reindex|vacuum|cluster|truncate|lock)\M')) || ')', '')
FROM pg_locks l
JOIN pg_class c ON c.oid = l.relation
JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_stat_activity a ON a.pid = l.pid
WHERE l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
    AND c.relkind IN ('r', 'p') AND starts_with(c.relname, 'consumer_')
    AND (n.nspname = {name} OR {name} = '' AND pg_table_is_visible(c.oid))
ORDER BY l.granted DESC, a.xact_start
LIMIT 1
