DO $consumer$
DECLARE
    usual_path text := current_setting('search_path');
BEGIN
    {enter}
    IF to_regclass('consumer_transport_migrations') IS NULL THEN
        EXECUTE $migration$
{statements}
$migration$;
    END IF;
    PERFORM set_config('search_path', usual_path, true);
END
$consumer$;
