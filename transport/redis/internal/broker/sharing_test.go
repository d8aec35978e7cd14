package broker

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

func TestShareReusesOnlyRecentSuccesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Pool{recent: recentReplies{replies: map[recentKey]*recentReply{}}}
		calls := 0
		want := func(request string, fail error, result int) {
			t.Helper()
			got, err := Share(t.Context(), &Queue{Pool: p}, nil, request, time.Second, func() (int, error) {
				calls++
				return calls, fail
			})
			if got != result || !errors.Is(err, fail) {
				t.Errorf("%s: %d, %v, want %d", request, got, err, result)
			}
		}
		want("a", nil, 1)
		want("a", nil, 1)
		want("b", errProtocol, 2)
		want("b", nil, 3)
		<-time.After(time.Second)
		want("a", nil, 4)
	})
}

func TestBackgroundCommandsTakeTurnsUntilTheirPatienceEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		var senders sync.WaitGroup
		answered := make(chan struct{})
		limited := limitBackground()
		send := func(ctx context.Context) {
			senders.Go(func() {
				_ = limited(ctx, nil, func(context.Context, []goredis.Cmder) error {
					running.Add(1)
					<-answered
					return nil
				})
			})
		}
		for range 5 {
			send(InBackground(t.Context(), time.Second))
		}
		send(t.Context())
		synctest.Wait()
		if n := running.Load(); n != backgroundConns+1 {
			t.Errorf("%d commands run at first", n)
		}
		<-time.After(2 * time.Second)
		if n := running.Load(); n != 6 {
			t.Errorf("%d commands run later", n)
		}
		close(answered)
		senders.Wait()
	})
}
