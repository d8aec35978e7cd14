-- Sends the notification at the commit instead of the insert, once for each queue. A transaction then has the lock for
-- notifying only while it commits, so a long one keeps no other from notifying. A trigger that was dropped or disabled stays so.
DO $$
DECLARE
    notifying regclass;
BEGIN
    FOR notifying IN SELECT tgrelid FROM pg_trigger WHERE tgname = 'consumer_jobs_notify' AND NOT tgdeferrable AND tgenabled <> 'D'
        AND tgrelid IN ('consumer_jobs'::regclass, 'consumer_job_requests'::regclass)
    LOOP
        EXECUTE format('DROP TRIGGER consumer_jobs_notify ON %s', notifying);
        EXECUTE format($trigger$
            CREATE CONSTRAINT TRIGGER consumer_jobs_notify AFTER INSERT ON %s INITIALLY DEFERRED FOR EACH ROW
            WHEN (CASE WHEN NEW.queue = current_setting('consumer.notifies', true) THEN false
                ELSE set_config('consumer.notifies', NEW.queue, true) IS NOT NULL END)
            EXECUTE FUNCTION consumer_jobs_notify()$trigger$, notifying);
    END LOOP;
END
$$;
