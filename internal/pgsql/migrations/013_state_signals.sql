ALTER TABLE consumer_workflows ADD IF NOT EXISTS awaiting bigint NOT NULL DEFAULT 0,
    ADD IF NOT EXISTS active_order timestamptz, ADD IF NOT EXISTS awaiting_order timestamptz;

COMMENT ON COLUMN consumer_workflows.awaiting IS 'The steps in this state.';

COMMENT ON COLUMN consumer_workflows.active_order IS 'Its created_at while it runs, unless it only waits for signals. The audit reads these workflows.';

COMMENT ON COLUMN consumer_workflows.awaiting_order IS 'Its created_at while a step waits for its signal.';

UPDATE consumer_workflows SET active_order = created_at WHERE state = 'running' AND awaiting = 0 AND active_order IS NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_active ON consumer_workflows (active_order, run) WHERE active_order IS NOT NULL;

CREATE INDEX IF NOT EXISTS consumer_workflows_awaiting ON consumer_workflows (awaiting_order, run) WHERE awaiting_order IS NOT NULL;

ALTER TABLE consumer_workflow_steps ADD IF NOT EXISTS fallback text NOT NULL DEFAULT '', ADD IF NOT EXISTS skip_requested boolean NOT NULL DEFAULT false,
    ADD IF NOT EXISTS signal_due_at timestamptz, ADD IF NOT EXISTS signalled_at timestamptz, ADD IF NOT EXISTS sender text NOT NULL DEFAULT '';

COMMENT ON COLUMN consumer_workflow_steps.fallback IS 'own if a fallback needs it, inherited if one needs a step that has added it, or empty.';

COMMENT ON COLUMN consumer_workflow_steps.skip_requested IS 'A step that it needs has succeeded, and has asked to skip it.';

COMMENT ON COLUMN consumer_workflow_steps.signal_due_at IS 'The timeout of a signal step, while it waits for its signal.';

COMMENT ON COLUMN consumer_workflow_steps.signalled_at IS 'When its signal came.';

COMMENT ON COLUMN consumer_workflow_steps.sender IS 'Who sent its signal.';

COMMENT ON COLUMN consumer_workflow_steps.process IS 'The name of the process. It is empty in a signal step.';

COMMENT ON COLUMN consumer_workflow_steps.state IS 'waiting, awaiting (its signal), released, returned (to the broker), admitted (early), running, succeeded, dead (letter), failed, cancelled, skipped (after a failure) or unneeded (skipped without one).';

COMMENT ON COLUMN consumer_workflow_steps.condition IS 'succeeded, always, failed, fallback or any.';

COMMENT ON COLUMN consumer_workflow_steps.delay IS 'From its release until it is due. In a signal step, its timeout.';

COMMENT ON COLUMN consumer_workflow_steps.phase IS 'open, starting or awaiting (its added steps), complete, failed or handled (by a fallback).';

COMMENT ON COLUMN consumer_workflow_steps.worst_need IS 'The outcome that counts among its closed needs: fine, unneeded, handled, succeeded (with the condition any) or failure.';

COMMENT ON COLUMN consumer_workflow_tasks.outcome IS 'In a report: fine, unneeded, handled or failure.';

CREATE INDEX IF NOT EXISTS consumer_workflow_steps_signal_due ON consumer_workflow_steps (signal_due_at, run, step) WHERE signal_due_at IS NOT NULL;

ALTER TABLE consumer_workflow_totals ADD IF NOT EXISTS awaiting bigint NOT NULL DEFAULT 0, ADD IF NOT EXISTS parked bigint NOT NULL DEFAULT 0;

COMMENT ON COLUMN consumer_workflow_totals.awaiting IS 'The running workflows with a step that waits for its signal.';

COMMENT ON COLUMN consumer_workflow_totals.parked IS 'Those of them that have nothing else to do.';
