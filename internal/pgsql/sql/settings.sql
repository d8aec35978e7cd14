-- These settings last for one transaction, so they are safe behind a pooler and on an application's pool.
SELECT
    -- A queue's tables go from empty to millions of rows between two runs of ANALYZE. A plan that was made
    -- for an empty table would scan or sort all of them, so every statement is held to its index. The cost
    -- that this adds to an unavoidable sort would turn on the JIT compiler.
    set_config('enable_seqscan', 'off', true),
    set_config('enable_bitmapscan', 'off', true),
    set_config('enable_sort', 'off', true),
    set_config('jit', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true),
    set_config('statement_timeout', $1, true),
    set_config('idle_in_transaction_session_timeout', $2, true),
    CASE WHEN $3 THEN set_config('synchronous_commit', 'off', true)
        WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END,
    -- This shared lock blocks nobody. It marks the transaction for silent_sessions.sql.
    pg_try_advisory_xact_lock_shared($4::int, (date_part('epoch', now())::bigint % 2147483647)::int)
