package pgsql

import (
	"errors"

	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// ErrNoStandby is why a server that answers reads confirms no write.
var ErrNoStandby = writeerr.Mark(writeerr.NoStandby, errors.New("PostgreSQL answers, but its commits wait for a synchronous standby"))

// LacksStandby is an SQL condition for ErrNoStandby. Without the role pg_monitor, the state of a standby and the
// waits of other users are null.
const LacksStandby = `CASE
	WHEN current_setting('synchronous_standby_names') = '' OR current_setting('synchronous_commit') IN ('off', 'local') OR pg_is_in_recovery() THEN false
	ELSE NOT EXISTS (SELECT FROM pg_stat_replication WHERE coalesce(sync_state, 'sync') IN ('sync', 'quorum'))
		OR EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start < now() - interval '10 seconds') END`
