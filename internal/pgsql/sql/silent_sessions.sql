-- Lists the sessions of consumer whose clients have frozen or were cut off. No timeout of the server covers a
-- session that waits for the rest of a request (ClientRead), or for its client to read (ClientWrite).
--
-- Each holds a shared advisory lock. Its first key has $1 in the upper half, and in the lower half the
-- silence that the transaction may keep, in quarter seconds. The second key is the transaction's start in
-- Unix seconds. A session that listens has 0 for both. A tuned session has a lasting mark with the start 0,
-- which applies to the requests that have none of their own.
SELECT a.pid, a.usename::text, coalesce(a.application_name, '') AS application,
    -- Only superusers may end the session of a superuser.
    a.state IS NOT NULL AND (pg_has_role(a.usesysid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE'))
        AND (NOT r.rolsuper OR current_setting('is_superuser')::bool) AS can_end
FROM (
    SELECT DISTINCT ON (pid) pid, objid = 0 AS is_lasting, (classid::bigint & 65535) * interval '250 ms' AS allowed,
        (date_part('epoch', now())::bigint % 2147483647 - objid::bigint) * interval '1 s' AS age
    FROM pg_locks
    WHERE locktype = 'advisory' AND mode = 'ShareLock' AND objsubid = 2 AND classid::bigint >> 16 = $1::bigint
        AND (classid::bigint & 65535 <> 0 OR objid = 0)
    ORDER BY pid, objid DESC, classid
) mark
JOIN pg_stat_activity a USING (pid)
JOIN pg_roles r ON r.oid = a.usesysid
WHERE a.datname = current_database() AND CASE
    -- A listener holds a snapshot while it sends notifications.
    WHEN mark.allowed = '0' THEN coalesce(a.wait_event = 'ClientWrite', age(a.backend_xmin) > 1000)
    WHEN mark.is_lasting THEN a.state = 'active' AND a.wait_event IN ('ClientRead', 'ClientWrite') AND a.state_change < now() - mark.allowed
    -- The state of another user's session is hidden, so only the age of its transaction counts.
    WHEN a.state IS NULL THEN mark.age > mark.allowed + interval '2 s' AND mark.age < interval '30 days'
    ELSE a.wait_event IN ('ClientRead', 'ClientWrite') AND a.state_change < now() - mark.allowed
        -- Between two requests, the server's own timeout applies, unless another session waits.
        AND (a.state <> 'idle in transaction' OR a.pid IN (SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted))
        -- This tells the mark from an application's own lock.
        AND now() - mark.age BETWEEN a.xact_start - interval '2 s' AND a.xact_start + interval '2 s'
END
