-- Deletes and returns the rows of the next ids from $1 on: up to $2 ids, and about $3 bytes.
DELETE FROM consumer_tracking_unconverted WHERE id = ANY (ARRAY(
    SELECT id FROM (
        SELECT id, sum(size) OVER (ROWS UNBOUNDED PRECEDING) - size AS bytes_before
        FROM (SELECT id, coalesce(octet_length(job), 0) + coalesce(octet_length(entry), 0) AS size
            FROM consumer_tracking_unconverted WHERE id >= $1 ORDER BY id, slot LIMIT $2) oldest
    ) sized WHERE bytes_before < $3))
RETURNING id, slot, coalesce(long_id, id), coalesce(job, ''), entry, seq_offsets, coalesce(first_seq, 0), marker, coalesce(due_at, 'epoch')
