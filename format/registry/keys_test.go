package registry

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

func withKey(key []byte) core.Origin {
	return core.Origin{Body: framed(orderID, orderData), Key: string(key), Route: "orders"}
}

func integerKey(n uint64) core.Origin { return withKey(binary.BigEndian.AppendUint64(nil, n)) }

// longKey is a real key of 8 bytes, like an integer.
func longKey(id uint32) core.Origin { return withKey(framed(id, "\x80\x89\x7a")) }

// wantKey checks meta.key, which is "" for a key that stays as it is.
func wantKey(t *testing.T, d core.Decoder, m core.Origin, want string) {
	t.Helper()
	got := mustDecode(t, d, m).Meta.Get("key")
	if string(got) != want {
		t.Fatalf("key %x became %q, want %q", m.Key, got, want)
	}
}

func TestSmallIntegerKeysCauseNoLookup(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		wantKey(t, d, integerKey(7), "")
		wantKey(t, d, withKey([]byte{0, 0, 1, 7}), "")
		wantRequests(t, fake, 1)
	})
}

func TestLargeIntegerKeysCauseFewLookups(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		for window := range int64(2) {
			for i := range uint64(1000) {
				wantKey(t, d, integerKey((100+i)<<24), "")
			}
			wantRequests(t, fake, 1+(window+1)*maxMisses)
			pass(missWindow + time.Second)
		}
	})
}

func TestIntegerKeysDoNotHideRealOnes(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, _ *testregistry.Registry, d core.Decoder) {
		for i := range uint64(100) {
			wantKey(t, d, integerKey((100+i)<<24), "")
		}
		wantKey(t, d, withKey(framed(stringID, "\x02k")), `"k"`)
		otherTopic := longKey(keyID)
		otherTopic.Route = "payments"
		wantKey(t, d, otherTopic, `{"id":1000000}`)
	})
}

func TestIntegerKeysDoNotWaitForTheRegistry(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		mustDecode(t, d, order())
		fake.Fail(hang)
		begin := time.Now()
		for i := range uint64(1000) {
			wantKey(t, d, integerKey((100+i)<<24), "")
		}
		took := time.Since(begin)
		if took > patience+maxMisses*patienceWhenDown {
			t.Errorf("the keys took %v", took)
		}
	})
}

func TestKnownLookalikesDoNotWaitForTheRegistry(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		wantKey(t, d, integerKey(7), "")
		wantKey(t, d, withKey([]byte("\x00a hash of 20 bytes.")), "")
		fake.Fail(status(http.StatusBadGateway))
		wantKey(t, d, withKey([]byte("\x00other hash 20 bytes")), "")
		tombstone := integerKey(1 << 40)
		tombstone.Body = nil
		wantKey(t, d, tombstone, "")
	})
}

func TestRealKeysWaitForTheRegistry(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		wantKey(t, d, longKey(keyID), `{"id":1000000}`)
		fake.Add(20, keySchema)
		fake.Fail(status(http.StatusBadGateway))
		tombstone := core.Origin{Key: longKey(20).Key, Route: "new"}
		inHeader := withKey([]byte("\x0e"))
		inHeader.Headers = header(keyHeader, string(framed(20, "")))
		waiting := []core.Origin{longKey(20), withKey(framed(20, "\x0e")), tombstone, inHeader}
		for range 2 * maxMisses {
			for _, m := range waiting {
				wantError(t, d, m, true, "key: cannot decode now")
			}
		}
		fake.Fail(nil)
		pass(time.Second)
		for _, m := range waiting {
			if mustDecode(t, d, m).Meta.Get("key") == nil {
				t.Errorf("key %x was not decoded", m.Key)
			}
		}
	})
}

func TestInterruptedLookupDoesNotDropAKey(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		mustDecode(t, d, order())
		fake.Fail(slow(fake, time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := d.Decode(ctx, new(longKey(keyID))); err == nil {
			t.Error("the message was decoded without its key")
		}
	})
}

func TestIntegerThatFitsASchemaByChanceStaysAfterOneThatDoesNot(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, _ *testregistry.Registry, d core.Decoder) {
		wantKey(t, d, integerKey(keyID<<24+1), "")
		wantKey(t, d, longKey(keyID), "")
		wantKey(t, d, withKey(framed(stringID, "\x04ab")), `"ab"`)
		pass(rejectionLifetime)
		wantKey(t, d, longKey(keyID), `{"id":1000000}`)
	})
}

func TestBrokenKeyDoesNotAffectOthers(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, _ *testregistry.Registry, d core.Decoder) {
		wantKey(t, d, withKey(framed(keyID, "\x80")), "")
		wantKey(t, d, withKey(framed(keyID, "\x0e")), `{"id":7}`)
	})
}

func TestKeyGroupsAreBounded(t *testing.T) {
	t.Parallel()
	var k keyDecoder
	for i := range maxKeyGroups + 10 {
		k.groupOf(&core.Origin{Route: fmt.Sprint(i)})
	}
	count := 0
	for range k.groups.Range {
		count++
	}
	if count > maxKeyGroups {
		t.Errorf("%d groups", count)
	}
}
