package outage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/all"
)

func TestCallersWhoRetryDoNotPileUpBehindAFrozenBroker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, start := range e2e.PrivateBrokers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Kafka's client fails a whole partition with one record, so the driver keeps a record for a second after its caller has left.
			lingers := map[string]time.Duration{"Kafka": time.Second}[name]
			retryThroughAFreeze(t, start(t), lingers)
		})
	}
}

// retryThroughAFreeze has callers who each publish one job, and try again with its id after every error.
func retryThroughAFreeze(t *testing.T, b e2e.Private, lingers time.Duration) {
	const callers, deadline, freeze = 32, 200 * time.Millisecond, 8 * time.Second
	lab := e2e.NewLab(t, b, strings.Replace(e2e.PlayConfig, "REPLICAS", "1", 1))
	client, err := consumer.LoadClient(lab.ConfigFile, all.Transports())
	testenv.Must(t, err)
	defer client.Close()
	_, err = client.Publish(t.Context(), "play", "warm", nil)
	testenv.Must(t, err)

	b.Pause(t)
	giveUp := time.Now().Add(freeze + 2*time.Minute)
	unconfirmed := make([]int, callers)
	idOf := func(caller int) string { return fmt.Sprintf("caller-%02d", caller) }
	var calls sync.WaitGroup
	for caller := range callers {
		calls.Go(func() {
			for time.Now().Before(giveUp) {
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				_, err := client.Publish(ctx, "play", "t", nil, consumer.ID(idOf(caller)))
				if err == nil {
					cancel()
					return
				}
				want := "not stored"
				if errors.Is(err, consumer.ErrUnconfirmed) {
					unconfirmed[caller]++
					want = "may have been stored"
				}
				if !strings.Contains(err.Error(), want) {
					t.Errorf("%q does not say %q", err, want)
				}
				<-ctx.Done()
				cancel()
			}
			t.Errorf("%s was never confirmed", idOf(caller))
		})
	}
	time.Sleep(freeze)
	b.Resume(t)
	calls.Wait()

	stored := strings.Join(lab.Contents("play").Ready, " ")
	for caller := range callers {
		copies := strings.Count(stored, idOf(caller))
		if copies < 1 || copies > 1+unconfirmed[caller] {
			t.Errorf("%s is stored %d times, after %d unconfirmed calls", idOf(caller), copies, unconfirmed[caller])
		}
	}
	total := strings.Count(stored, "caller-")
	t.Logf("%d jobs are stored as %d", callers, total)
	// A caller has at most one call on a connection when the broker freezes, and one when the broker is still catching up.
	if total > (3+int(lingers/deadline))*callers {
		t.Errorf("%d jobs are stored as %d", callers, total)
	}
}
