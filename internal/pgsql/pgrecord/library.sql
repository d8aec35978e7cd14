-- The statements with which Django reads a record. library_test.go writes the library's copy, which fills in {schema}.

-- name: MAY_READ
-- Takes a schema, or NULL for the search_path. A query that fails would end the application's transaction.
SELECT true FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relname = 'consumer_tracking_records' AND has_table_privilege(c.oid, 'SELECT') AND coalesce(nspname = %s, pg_table_is_visible(c.oid))

-- name: ANY_RECORD
SELECT true FROM {schema}.consumer_tracking_records LIMIT 1

-- name: NEWEST_RECORD
-- Takes a job's id. Returns its record, envelope and result. The exact columns have the values that json cannot hold.
SELECT json_build_object(
    'id', id, 'type', type, 'state', state, 'attempts', attempts,
    'error', coalesce(error, ''), 'reason', reason, 'has_payload', has_payload,
    'created_at', created_at, 'finished_at', finished_at
)::text,
coalesce(exact_job, convert_to(job::text, 'UTF8')),
coalesce(exact_result, convert_to(result::text, 'UTF8'))
FROM {schema}.consumer_tracking_records WHERE id = %s AND NOT removed ORDER BY seq DESC LIMIT 1
