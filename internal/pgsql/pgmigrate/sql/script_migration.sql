DO $consumer$
DECLARE
    usual_path text := current_setting('search_path');
    usual_timeout text := current_setting('lock_timeout');
    deadline timestamptz;
BEGIN
    {enter}
    PERFORM set_config('lock_timeout', '{wait}', true);
    deadline := clock_timestamp() + interval '{patience}';
    WHILE NOT EXISTS (SELECT FROM consumer_transport_migrations WHERE name = '{name}') LOOP
        BEGIN
            EXECUTE $migration$
{statements}
$migration$;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() > deadline THEN
                RAISE;
            END IF;
            PERFORM pg_sleep_for('{pause}');
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', usual_timeout, true);
    PERFORM set_config('search_path', usual_path, true);
END
$consumer$;
