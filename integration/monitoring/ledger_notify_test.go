package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestDeadJobsAndALostHostAreAnnouncedOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		var mu sync.Mutex
		var messages []string
		chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var m struct{ State, Kind string }
			if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			t.Log("posted:", m.State, m.Kind)
			messages = append(messages, m.State+" "+m.Kind)
		}))
		t.Cleanup(chat.Close)
		expectChat := func(want ...string) {
			t.Helper()
			e2e.Eventually(t, 3*time.Minute, fmt.Sprint("the chat has ", want), func() bool {
				mu.Lock()
				defer mu.Unlock()
				return slices.Equal(slices.Sorted(slices.Values(messages)), want)
			})
		}

		l := e2e.NewPlay(t, b, "1")
		store := testredis.Start(t)
		l.Edit("transports:\n", fmt.Sprintf("state: {transport: store}\nnotify: {url: %q}\ntransports:\n  store: {url: %q}\n", chat.URL, store.URL()))
		cli := e2e.CLI{Lab: l, Binary: e2e.Worker}
		first := cli.Work()
		l.Push("play", "play.job", 0, 30, func(int) string { return `{"do":["FAIL"]}` })
		expectStatus(l, "", 1, `30 jobs of type "play.job" died`)
		cli.Work()
		expectChat("open jobs_dead")

		// A sender that is killed before it has marked its message makes the next one repeat it.
		client := store.Client()
		e2e.Eventually(t, time.Minute, "the message is marked", func() bool {
			return slices.ContainsFunc(e2e.Keys(t, client, "*notify:1:{*}"), func(key string) bool {
				return strings.Contains(fmt.Sprint(client.HVals(t.Context(), key).Val()), `"announced":true`)
			})
		})
		first.Kill()
		expectChat("open host_lost", "open jobs_dead")
		machine, err := os.Hostname()
		if err != nil {
			t.Fatal(err)
		}
		cli.Command("hosts", "forget", machine)
		cli.Command("dlq", "purge", "--process=play", "--yes")
		expectChat("ended host_lost", "ended jobs_dead", "open host_lost", "open jobs_dead")
	})
}

func TestServePostsWhileNoHostRuns(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	var latest atomic.Value
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		latest.Store(string(body))
	}))
	t.Cleanup(chat.Close)
	l := e2e.NewRedisPlay(t, "1")
	l.Edit("transports:\n", fmt.Sprintf("state: {transport: redis}\nnotify: {url: %q}\ntransports:\n", chat.URL))
	l.Push("play", "play.job", 0, 3, func(int) string { return `{}` })
	l.Start(e2e.Worker, nil, "serve", "--listen="+e2e.FreeAddress(t))
	e2e.Eventually(t, 3*time.Minute, "the chat has a post", func() bool {
		return strings.Contains(fmt.Sprint(latest.Load()), "3 jobs and no live worker")
	})
}
