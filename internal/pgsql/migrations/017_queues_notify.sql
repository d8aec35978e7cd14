-- Transactions that send NOTIFY commit one at a time. The lock, which nobody waits for, lets only one of those that
-- commit together send it. Workers poll once more after each notification. An assignment is cheaper than PERFORM.
CREATE OR REPLACE FUNCTION consumer_jobs_notify() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    is_sent boolean;
BEGIN
    IF pg_try_advisory_xact_lock(hashtextextended('consumer_jobs_notify', TG_RELID::bigint)) THEN
        is_sent := pg_notify('consumer_jobs', left(NEW.queue, 1000)) IS NOT NULL;
    END IF;
    RETURN NEW;
END
$$;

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
