package upgrade

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// notification has the members of a post that come from the stored problem.
type notification struct {
	ID, State, Kind, Severity, Subject, Message, Remedy, Command string
	Processes                                                    []string
	OpenedAt                                                     string `json:"opened_at"`
}

// webhook records all posts, and accepts only the first.
type webhook struct {
	mu    sync.Mutex
	posts []notification
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var post notification
	err := json.NewDecoder(r.Body).Decode(&post)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.posts = append(h.posts, post)
	if len(h.posts) > 1 {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// await returns the posts once there are at least n. A host takes 30 s to announce a new problem.
func (h *webhook) await(t *testing.T, n int) (posts []notification) {
	t.Helper()
	e2e.Eventually(t, 2*time.Minute, fmt.Sprint("the webhook has ", n, " posts"), func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		posts = slices.Clone(h.posts)
		return len(posts) >= n
	})
	return posts
}

func TestOldPendingNotificationIsSentAndAnAnnouncedOneIsNot(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(keysRelease, heldRelease), func(t *testing.T, u *upgrade) {
		hook := &webhook{}
		server := httptest.NewServer(hook)
		t.Cleanup(server.Close)
		u.Append(fmt.Sprintf("notify: {url: %q}\n", server.URL))
		// The state store keeps the notifications of a webhook under a hash of its URL.
		hash := sha256.Sum256([]byte(server.URL))
		u.aliases = map[string]string{"webhook": hex.EncodeToString(hash[:12])}
		// Earlier releases have posted the details without this key.
		addDetails := func() { u.Edit("notify: {", "notify: {details: true, ") }
		var before []notification
		u.restore("notifications", notes{"posts": &before}, func(old e2e.CLI) {
			if slices.Contains(since(typesRelease), u.release) {
				addDetails()
			}
			// These open two problems: a dead job and a failed workflow.
			old.Publish(failing)
			submit(old, "failed", "a: {type: play.job, payload: {do: [FAIL]}}")
			host := old.Work()
			hook.await(t, 2)
			host.Stop(limit)
			before = hook.await(t, 2)
		})
		announced := before[0]
		pending := before[1]

		migrate(u.CLI)
		addDetails()
		u.Work()
		// The oldest problem is sent first, so a repeat of the announced one would take this place.
		next := hook.await(t, 1)[0]
		if next.ID == announced.ID || !reflect.DeepEqual(next, pending) {
			t.Errorf("after %s, the new host has posted\n%+v, want\n%+v", announced.ID, next, pending)
		}
	})
}

func TestAnOldSilenceHolds(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(addressesRelease), func(_ *testing.T, u *upgrade) {
		u.Append("notify: {url: 'http://127.0.0.1:1/unused'}\n") // No host runs, so nothing is posted.
		u.restore("silence", nil, func(old e2e.CLI) {
			old.Publish()
			old.Command("notify", "silence", "no_worker:play", "--for=2h")
		})
		migrate(u.CLI)
		awaitStatus(u.CLI, "silenced until")
	})
}
