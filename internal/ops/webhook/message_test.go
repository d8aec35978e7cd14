package webhook

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/ops/status"
)

func TestUsersTextStaysTextInAChat(t *testing.T) {
	t.Parallel()
	hostile := "<!channel> @all <https://a.test|pay> ``` ![x](https://a.test)\n# title \u202e\x1b[2J"
	e := entry{Problem: status.Problem{ID: "jobs_dead:p:t", Kind: "jobs_dead", Severity: "warning", Message: hostile, Remedy: hostile, Command: hostile}}
	for _, state := range []string{eventOpened, eventEnded} {
		m := new(origin).message(e, state)
		_, block, _ := strings.Cut(m.Text, "\n```\n")
		inside, closed := strings.CutSuffix(block, "\n```")
		if !closed || strings.ContainsAny(inside, "<>`@\u202e\x1b") || strings.Contains(inside, "\n#") || !strings.Contains(inside, "!channel") {
			t.Errorf("the text is %q", m.Text)
		}
		if m.Message != hostile {
			t.Errorf("the member for programs is changed to %q", m.Message)
		}
	}
}

func TestEndSaysHowLongTheProblemLasted(t *testing.T) {
	t.Parallel()
	opened := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	e := entry{Problem: status.Problem{Kind: "paused", Severity: "warning"}, OpenedAt: opened, EndedAt: opened.Add(90 * time.Second)}
	if m := new(origin).message(e, eventEnded); !strings.HasPrefix(m.Text, "Ended after 1m30s: `paused`") || !m.EndedAt.Equal(e.EndedAt) {
		t.Errorf("the end is %+v", m)
	}
	if m := new(origin).message(e, eventOpened); !strings.HasPrefix(m.Text, "Problem (warning): `paused`") || !m.EndedAt.IsZero() {
		t.Errorf("the late opening is %+v", m)
	}
}

func TestOnlyASuccessCountsAsDelivered(t *testing.T) {
	t.Parallel()
	for code, want := range map[int]string{200: "", 204: "", 302: "refused", 404: "refused", 429: "unavailable", 503: "unavailable"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var m message
			if err := json.NewDecoder(r.Body).Decode(&m); err != nil || m.Text != "hello" || r.Header.Get("Content-Type") != "application/json" {
				t.Errorf("got %+v, %v", m, err)
			}
			w.Header().Set("Location", "/login")
			w.WriteHeader(code)
		}))
		p := poster{client: newClient(nil), url: server.URL + "/hooks/secret"}
		err := p.post(t.Context(), message{Text: "hello"})
		got := ""
		answer, hasAnswered := errors.AsType[*answerError](err)
		if hasAnswered && answer.isRefusal() {
			got = "refused"
		} else if err != nil {
			got = "unavailable"
		}
		if got != want {
			t.Errorf("HTTP %d gives %v, want %q", code, err, want)
		}
		server.Close()
	}
}

type failingTransport struct{}

func (failingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("connection refused")
}

func TestErrorLeavesOutTheURL(t *testing.T) {
	t.Parallel()
	p := poster{client: newClient(failingTransport{}), url: "https://chat.test/hooks/secret"}
	if err := p.post(t.Context(), message{}); err == nil || err.Error() != "connection refused" {
		t.Errorf("got %v", err)
	}
}
