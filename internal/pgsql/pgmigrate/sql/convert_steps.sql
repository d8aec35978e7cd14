-- Turns the needs and added steps of release 0.4.0, which are texts such as 1-3,7-7, into rows.
WITH batch AS MATERIALIZED (
    SELECT run, step, needs, added FROM consumer_workflow_steps WHERE (run, step) > ($1, $2) ORDER BY run, step LIMIT $3
), ranges AS MATERIALIZED (
    SELECT batch.run, batch.step, list.kind, split_part(part, '-', 1)::bigint AS first, split_part(part, '-', 2)::bigint AS last
    FROM batch, LATERAL (VALUES ('needs', needs), ('added', added)) AS list (kind, steps),
        string_to_table(coalesce(nullif(list.steps, ''), (SELECT steps FROM consumer_workflow_long_lists long
            WHERE (long.run, long.step, long.kind) = (batch.run, batch.step, list.kind))), ',') AS part
    WHERE part <> ''
), edges AS (
    INSERT INTO consumer_workflow_edges (run, need, step)
    SELECT run, generate_series(first, last), step FROM ranges WHERE kind = 'needs'
    ON CONFLICT DO NOTHING
), additions AS (
    -- A workflow that is being deleted has lost its last steps.
    INSERT INTO consumer_workflow_additions (run, parent, first_step, last_step)
    SELECT run, step, first, least(last, steps) FROM ranges, LATERAL (SELECT steps FROM consumer_workflows WHERE run = ranges.run LIMIT 1) workflow
    WHERE kind = 'added' AND first <= steps
    ON CONFLICT DO NOTHING
), counted AS (
    UPDATE consumer_workflow_steps stored SET need_count = sums.needs, open_needs = sums.needs, last_added = sums.last_added
    FROM (SELECT run, step, coalesce(sum(last - first + 1) FILTER (WHERE kind = 'needs'), 0) AS needs,
            coalesce(max(last) FILTER (WHERE kind = 'added'), 0) AS last_added
        FROM ranges GROUP BY run, step) sums,
        LATERAL (SELECT ctid FROM consumer_workflow_steps WHERE run = sums.run AND step = sums.step LIMIT 1) found
    WHERE stored.ctid = found.ctid
)
SELECT run, step FROM batch ORDER BY run DESC, step DESC LIMIT 1
