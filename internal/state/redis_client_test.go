package state

import (
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv"
)

// plainDriver has only NewClient, as a user's own driver may.
type plainDriver struct{ client redis.UniversalClient }

func (d plainDriver) NewClient() redis.UniversalClient { return d.client }

type sharingDriver struct {
	plainDriver
	shared redis.UniversalClient
}

func (d sharingDriver) SharedClient() (client redis.UniversalClient, release func() error) {
	return d.shared, func() error { return nil }
}

func TestAStoreOpensItsOwnClientUnlessTheDriverSharesOne(t *testing.T) {
	plain := plainDriver{client: redis.NewClient(&redis.Options{})}
	client, release := RedisClientOf(plain)
	testenv.Must(t, release())
	if client != plain.client || !errors.Is(client.Close(), redis.ErrClosed) {
		t.Error("want the client from NewClient, and release to close it")
	}

	sharing := sharingDriver{shared: redis.NewClient(&redis.Options{})}
	client, release = RedisClientOf(sharing)
	testenv.Must(t, release())
	if client != sharing.shared || client.Close() != nil {
		t.Error("want the shared client, and release to leave it open")
	}
}
