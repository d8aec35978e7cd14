package broker

import (
	"context"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// hook is a goredis.Hook that treats a single command as a pipeline of one.
//
// Hooks that resend start at the first rejected command and repeat the rest of the
// pipeline, because WAIT must follow its write on the same connection. Every pipeline of
// the driver must tolerate that.
type hook func(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error

func (hook) DialHook(next goredis.DialHook) goredis.DialHook { return next }

func (h hook) ProcessHook(next goredis.ProcessHook) goredis.ProcessHook {
	send := func(ctx context.Context, cmds []goredis.Cmder) error {
		err := next(ctx, cmds[0])
		cmds[0].SetErr(err) // go-redis sets it only after the hooks
		return err
	}
	return func(ctx context.Context, cmd goredis.Cmder) error { return h(ctx, []goredis.Cmder{cmd}, send) }
}

func (h hook) ProcessPipelineHook(next goredis.ProcessPipelineHook) goredis.ProcessPipelineHook {
	send := func(ctx context.Context, cmds []goredis.Cmder) error {
		err := next(ctx, cmds)
		// If the handshake fails, for example with WRONGPASS or on SELECT, go-redis
		// returns the error but leaves the unsent commands looking successful.
		if err != nil && firstError(cmds) == nil {
			return failAll(cmds, err)
		}
		return err
	}
	return func(ctx context.Context, cmds []goredis.Cmder) error { return h(ctx, cmds, send) }
}

// retryReadOnly resends commands that a demoted master rejected. go-redis has closed that
// connection, so the next one reaches the new master.
func retryReadOnly(ctx context.Context, cmds []goredis.Cmder, send goredis.ProcessPipelineHook) error {
	err := send(ctx, cmds)
	for _, backoff := range [...]time.Duration{0, 50 * time.Millisecond, 500 * time.Millisecond} {
		first := indexError(cmds, "READONLY ")
		if first < 0 || !wait.Sleep(ctx, backoff) {
			return err
		}
		for _, cmd := range cmds[first:] {
			cmd.SetErr(nil)
		}
		_ = send(ctx, cmds[first:])
		err = firstError(cmds)
	}
	return err
}

// indexError returns the index of the first error reply that starts with prefix, or -1.
func indexError(cmds []goredis.Cmder, prefix string) int {
	return slices.IndexFunc(cmds, func(cmd goredis.Cmder) bool {
		return IsReply(cmd.Err()) && strings.HasPrefix(cmd.Err().Error(), prefix)
	})
}

func firstError(cmds []goredis.Cmder) error {
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil {
			return err
		}
	}
	return nil
}

// onConnect adds a step to the setup of new connections, after the user's own OnConnect.
func onConnect(o *goredis.Options, step func(context.Context, *goredis.Conn) error) {
	user := o.OnConnect
	o.OnConnect = func(ctx context.Context, conn *goredis.Conn) error {
		if user != nil {
			if err := user(ctx, conn); err != nil {
				return err
			}
		}
		return step(ctx, conn)
	}
}
