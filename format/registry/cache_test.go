package registry

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/testregistry"
)

type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return recorder.Result(), nil
}

// inMemory returns a Registry that calls a handler without a connection, so that it can run on a virtual clock.
func inMemory(t testing.TB, handler http.Handler) *Registry {
	r, err := New(Options{URL: "http://127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	r.schemas.client.http.Transport = handlerTransport{handler}
	return r
}

func onVirtualClock(t *testing.T, test func(*testing.T, *testregistry.Registry, core.Decoder)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fake := newFake()
		test(t, fake, inMemory(t, fake).Decoder(nil))
		pass(fetchTimeout) // for fetches that nobody waits for
	})
}

// pass advances the virtual clock.
func pass(d time.Duration) { <-time.After(d) }

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

func slow(fake *testregistry.Registry, delay time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		pass(delay)
		fake.Answer(w, r)
	}
}

func order() core.Origin { return core.Origin{Body: framed(orderID, orderData)} }

func wantRequests(t *testing.T, fake *testregistry.Registry, want int64) {
	t.Helper()
	if fake.Requests.Load() != want {
		t.Errorf("%d requests, want %d", fake.Requests.Load(), want)
	}
}

func TestCachedSchemaWorksDuringAnOutage(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		mustDecode(t, d, order())
		fake.Fail(status(http.StatusServiceUnavailable))
		wantError(t, d, core.Origin{Body: framed(stringID, "\x00")}, true, "status 503")
		pass(24 * time.Hour)
		mustDecode(t, d, order())
		wantRequests(t, fake, 2)
	})
}

func TestOutageIsCheckedOncePerTryOfTheEngine(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		fake.Fail(status(http.StatusBadGateway))
		for range 5 {
			for range 100 {
				wantError(t, d, order(), true, "status 502")
			}
			pass(time.Second)
		}
		wantRequests(t, fake, 5)
		fake.Fail(nil)
		mustDecode(t, d, order())
	})
}

func TestRetryAfterIsHonouredUpToALimit(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		fake.Fail(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		})
		wantError(t, d, order(), true, "rate limit")
		fake.Fail(nil)
		pass(maxRetryAfter - time.Second)
		wantError(t, d, order(), true, "rate limit")
		pass(time.Second)
		mustDecode(t, d, order())
	})
}

func TestHangingRegistryDelaysOnlyTheFirstCall(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		fake.Fail(hang)
		timed := func(m core.Origin) time.Duration {
			begin := time.Now()
			wantError(t, d, m, true, "does not answer in time")
			return time.Since(begin)
		}
		first := timed(order())
		if first != patience {
			t.Errorf("the first call took %v", first)
		}
		for i := range 30 {
			took := max(timed(order()), timed(core.Origin{Body: framed(uint32(100+i), "")}))
			if took > patienceWhenDown {
				t.Fatalf("call %d took %v", i, took)
			}
			pass(time.Second)
		}
		fake.Fail(slow(fake, time.Second))
		pass(requestTimeout + time.Second)
		timed(order())
		pass(time.Second)
		mustDecode(t, d, order())
		mustDecode(t, d, core.Origin{Body: framed(stringID, "\x00")}) // callers are patient again
	})
}

func TestCancelledCallerDoesNotAbortASharedFetch(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		fake.Fail(slow(fake, 2*time.Second))
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				pass(time.Millisecond)
				if _, err := d.Decode(t.Context(), new(order())); err != nil {
					t.Error(err)
				}
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := d.Decode(ctx, new(order()))
		if !errors.Is(err, core.ErrDecodeLater) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the first caller got %v", err)
		}
		callers.Wait()
		wantRequests(t, fake, 1)
	})
}

func TestUnknownIDIsRememberedForSeconds(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		m := core.Origin{Body: framed(20, orderData)}
		for range 100 {
			wantError(t, d, m, false, "schema 20 is not in the registry")
		}
		wantRequests(t, fake, 1)
		fake.Add(20, orderSchema)
		pass(failureLifetime)
		mustDecode(t, d, m)
	})
}

func TestOutageWhileFetchingAReferenceIsAnOutage(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		fake.Add(20, avroRecord("Root", `"Base"`, fake.AddSubject("base", avroRecord("Base", `"int"`))))
		fake.Fail(func(w http.ResponseWriter, r *http.Request) {
			fake.Fail(status(http.StatusForbidden))
			fake.Answer(w, r)
		})
		wantError(t, d, core.Origin{Body: framed(20, "\x00")}, true, "status 403")
	})
}

func TestFetchesAreBounded(t *testing.T) {
	onVirtualClock(t, func(t *testing.T, fake *testregistry.Registry, d core.Decoder) {
		for id := range uint32(2 * maxFetches) {
			wantError(t, d, core.Origin{Body: framed(100+id, "")}, false, "is not in the registry")
		}
		fake.Requests.Store(0)
		fake.Fail(hang)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for id := range uint32(2 * maxFetches) {
			_, err := d.Decode(cancelled, &core.Origin{Body: framed(10000+id, "")})
			if !isOutage(err) {
				t.Fatalf("got %v", err)
			}
		}
		synctest.Wait()
		wantRequests(t, fake, maxFetches)
	})
}

func TestFetchIsNotRepeatedForASchemaThatJustArrived(t *testing.T) {
	t.Parallel()
	fake := newFake()
	c, id, s := inMemory(t, fake).schemas, schemaID{number: 20}, new(schema)
	c.add(id, s)
	f, _ := c.join(id)
	<-f.done
	if f.schema != s {
		t.Error("the fetch has another schema")
	}
	wantRequests(t, fake, 0)
}

func TestFullCacheDropsOtherSchemas(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]int{1: maxSchemas, maxCachedBytes / 4: 4} {
		c := newCache(nil)
		full := map[schemaID]*schema{}
		for i := range want {
			full[schemaID{number: uint32(i)}] = &schema{size: size}
		}
		c.schemas.Store(&full)
		newest := schemaID{isGUID: true}
		c.add(newest, &schema{size: size})
		if len(*c.schemas.Load()) != want || c.cached(newest) == nil {
			t.Errorf("%d schemas of %d bytes, want %d with the newest", len(*c.schemas.Load()), size, want)
		}
	}
}
