-- Returns those of the tables $2 in the schema $1 that are worth a vacuum, and that this user may vacuum.
SELECT c.oid::regclass::text
FROM pg_class c,
    LATERAL (SELECT pg_stat_get_dead_tuples(c.oid) + pg_stat_get_dead_tuples(c.reltoastrelid) AS dead,
        pg_stat_get_live_tuples(c.oid) + pg_stat_get_live_tuples(c.reltoastrelid) AS live) counts
WHERE c.relname = ANY ($2::text[]) AND c.relkind = 'r'
    AND CASE $1::text WHEN '' THEN pg_table_is_visible(c.oid) ELSE c.relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = $1) END
    -- A vacuum reads each index whole. A larger table would keep a connection for long, so it is left to autovacuum.
    AND dead > 500 + live / 8 AND live + dead < 2000000
    -- A queue that only drains needs no room. Autovacuum shrinks its file afterwards.
    AND (c.relname <> 'consumer_jobs' OR pg_stat_get_ins_since_vacuum(c.oid) > dead / 4)
    -- Whoever turns autovacuum off wants to choose the time.
    AND current_setting('autovacuum')::bool
    AND NOT EXISTS (SELECT FROM pg_options_to_table(c.reloptions) WHERE CASE option_name WHEN 'autovacuum_enabled' THEN NOT option_value::bool END)
    AND CASE WHEN current_setting('server_version_num')::int >= 170000 THEN has_table_privilege(c.oid, 'MAINTAIN') ELSE pg_has_role(c.relowner, 'USAGE') END
