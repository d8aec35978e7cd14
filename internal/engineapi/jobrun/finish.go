package jobrun

import (
	"context"
	"errors"
)

// Exec is core.ExecFunc.
type Exec = func(ctx context.Context, query string, args ...any) error

// FinishInTx ends the running job in a transaction of its handler. If that commits, the job has succeeded
// and its handler is not called again. The error wraps errors.ErrUnsupported unless the driver's
// deliveries are TxFinishers. After any error, the caller must roll back.
func FinishInTx(ctx context.Context, exec Exec) error {
	if c, ok := controlOf(ctx); ok {
		return c.FinishInTx(ctx, exec)
	}
	return ErrNoJob
}

// ErrNoJob is the error of FinishInTx outside a handler, and for a whole bulk call.
var ErrNoJob = errors.New("finish the job: pass the context of its handler, or in a bulk handler that of one job")
