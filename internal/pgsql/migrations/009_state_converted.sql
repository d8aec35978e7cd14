-- Release 0.4.0 kept edges as text, and linked lists in columns. The edges are rows by now. Hosts derive the
-- counts of a running workflow in a sweep, as after a retry.
DO $$
BEGIN
    IF to_regclass('consumer_workflow_long_lists') IS NOT NULL THEN
        UPDATE consumer_workflows SET sweep_step = 1, work_leased_until = now() WHERE state = 'running';
        ALTER TABLE consumer_workflows DROP work_step;
        ALTER TABLE consumer_workflow_steps DROP needs, DROP needs_bytes, DROP added, DROP added_bytes,
            DROP first_waiter, DROP next_step, DROP cursor_offset, DROP cursor_step;
        DROP TABLE consumer_workflow_long_lists;
    END IF;
END
$$;

-- Whoever may use the older tables may use the new ones.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN SELECT acl.* FROM pg_class, aclexplode(relacl) acl WHERE oid = 'consumer_workflow_steps'::regclass AND grantee <> relowner LOOP
        EXECUTE format('GRANT %s ON consumer_reports, consumer_workflow_edges, consumer_workflow_additions, consumer_workflow_tasks TO %s',
            granted.privilege_type, CASE granted.grantee WHEN 0 THEN 'PUBLIC' ELSE granted.grantee::regrole::text END);
    END LOOP;
END
$$;
