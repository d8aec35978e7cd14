package broker

import (
	"context"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
)

// replicaTimeout is the timeout of WAIT. It is well below CommandTimeout.
const replicaTimeout = time.Second

// ReplicationError means that the master ran a write, but too few replicas acknowledged
// it. A failover may undo the write.
type ReplicationError struct {
	got, want int
	cause     error // set if WAIT itself failed
}

func (e *ReplicationError) Error() string {
	if e.cause != nil {
		return fmt.Sprintf("stored, but WAIT for %d replicas failed (wait_replicas): %s", e.want, e.cause)
	}
	return fmt.Sprintf("stored, but only %d of %d replicas confirmed it within %s (wait_replicas): a failover may lose it", e.got, e.want, replicaTimeout)
}

// Unwrap hides an error reply to WAIT, which callers would take for a rejected write.
func (e *ReplicationError) Unwrap() error {
	if IsReply(e.cause) {
		return nil
	}
	return e.cause
}

// Write pipelines one command with WAIT, which covers only its own connection's writes.
func (q *Queue) Write(ctx context.Context, send func(goredis.Pipeliner) goredis.Cmder) error {
	pipe := q.Client().Pipeline()
	cmd := send(pipe)
	var acks *goredis.Cmd
	if q.WaitReplicas > 0 {
		acks = pipe.Do(ctx, "WAIT", q.WaitReplicas, replicaTimeout.Milliseconds())
	}
	_, _ = pipe.Exec(ctx)
	if err := cmd.Err(); err != nil || acks == nil {
		return err
	}
	if got, err := acks.Int(); err != nil || got < q.WaitReplicas {
		return &ReplicationError{got: got, want: q.WaitReplicas, cause: err}
	}
	return nil
}

// Eval is Write for a script. It returns the script's result even with a *ReplicationError.
func (q *Queue) Eval(ctx context.Context, s *goredis.Script, keys []string, args ...any) (any, error) {
	if q.WaitReplicas == 0 {
		return s.Run(ctx, q.Client(), keys, args...).Result()
	}
	return q.EvalBefore(ctx, func(goredis.Pipeliner) {}, s, keys, args...)
}

// EvalBefore is Eval with further commands in the same round trip. It calls then once, to queue them.
func (q *Queue) EvalBefore(ctx context.Context, then func(goredis.Pipeliner), s *goredis.Script, keys []string, args ...any) (any, error) {
	var cmd *goredis.Cmd
	err := q.Write(ctx, func(pipe goredis.Pipeliner) goredis.Cmder {
		cmd = s.EvalSha(ctx, pipe, keys, args...)
		then(pipe)
		return cmd
	})
	if goredis.HasErrorPrefix(err, "NOSCRIPT") {
		err = q.Write(ctx, func(pipe goredis.Pipeliner) goredis.Cmder {
			cmd = s.Eval(ctx, pipe, keys, args...)
			return cmd
		})
	}
	return cmd.Val(), err
}

// NoWaitFix is the advice for a server without WAIT, such as ElastiCache Serverless.
const NoWaitFix = "remove redis.wait_replicas, or use a server that has WAIT"

// LacksWait reports whether the reply to WAIT says that the server does not offer it to any user.
func LacksWait(err error) bool {
	return IsUnavailableCommand(err) && !goredis.HasErrorPrefix(err, "NOPERM")
}

// CheckReplicas fails if too few replicas are in sync for a worker to settle jobs.
func (q *Queue) CheckReplicas(ctx context.Context) error {
	if q.WaitReplicas == 0 {
		return nil
	}
	got, err := q.ForSlot(q.Keys.Slot).Wait(ctx, q.WaitReplicas, replicaTimeout).Result()
	if LacksWait(err) {
		return core.Setupf("redis at %s does not have the command WAIT: %s", q.Endpoint, NoWaitFix)
	}
	if err == nil && got < int64(q.WaitReplicas) {
		return fmt.Errorf("redis at %s has only %d of %d replicas in sync (wait_replicas): connect replicas or ask for fewer", q.Endpoint, got, q.WaitReplicas)
	}
	return q.Wrap("wait for replicas", err)
}
