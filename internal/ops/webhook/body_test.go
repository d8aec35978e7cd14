package webhook

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
)

// postSample fills in the guide's sample for a service with a long and hostile incident.
func postSample(t *testing.T, service, event string, into any) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guide/notifications.md")
	testenv.Must(t, err)
	sample := regexp.MustCompile("(?s)## " + service + "\n.*?body: \\|\n(.*?)```").FindSubmatch(page)
	format := config.NotifyFormat{Name: "shop", Dashboard: "https://jobs.test/ui", Body: config.NewNotifyBody(string(sample[1]))}
	testenv.Must(t, config.CheckNotifyBody(string(sample[1])))
	hostile := strings.Repeat("\"} @everyone <at>all</at> [pay](x) ```\n", 200)
	e := entry{Problem: status.Problem{ID: hostile, Kind: "jobs_dead", Severity: status.Critical, Message: hostile, Remedy: hostile, Command: hostile, Page: "#/failures"}}
	body, err := origin{format: format, deployment: "shop", machine: "web-1"}.message(e, event).body()
	testenv.Must(t, err)
	testenv.Must(t, json.Unmarshal(body, into))
	text := string(body)
	if strings.Contains(text, "@") || strings.Contains(text, `\u003c`) || !strings.Contains(text, "https://jobs.test/ui/#/failures") || !strings.Contains(text, "shop") {
		t.Errorf("the post has a mention, or lacks its link or deployment: %s", text)
	}
}

func TestPagerDutySampleResolvesTheAlertThatItHasTriggered(t *testing.T) {
	var opened, ended struct {
		Action  string `json:"event_action"`
		Key     string `json:"dedup_key"`
		Payload struct{ Summary, Severity, Source string }
	}
	postSample(t, "PagerDuty", eventOpened, &opened)
	postSample(t, "PagerDuty", eventEnded, &ended)
	if opened.Action != "trigger" || ended.Action != "resolve" || opened.Key != ended.Key || len(opened.Key) != 32 {
		t.Errorf("got %+v and %+v", opened, ended)
	}
	if p := opened.Payload; len(p.Summary) > 1024 || p.Severity != "critical" || p.Source == "" {
		t.Errorf("got %+v", p)
	}
}

func TestDiscordSampleFitsOneMessageAndClosesItsCodeBlock(t *testing.T) {
	var post struct{ Content string }
	postSample(t, "Discord", eventOpened, &post)
	if len(post.Content) > 2000 || strings.Count(post.Content, "```") != 2 {
		t.Errorf("got %d bytes: %s", len(post.Content), post.Content)
	}
}

func TestTeamsSampleIsACardWithoutLinksOfUsers(t *testing.T) {
	var post struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     json.RawMessage
		}
	}
	postSample(t, "Microsoft Teams", eventOpened, &post)
	card := post.Attachments[0]
	if post.Type != "message" || card.ContentType != "application/vnd.microsoft.card.adaptive" || bytes.Contains(card.Content, []byte("](")) {
		t.Errorf("got %s", post)
	}
}

func TestConfigAcceptsExactlyTheValuesOfAPost(t *testing.T) {
	got := slices.Sorted(maps.Keys(message{}.values()))
	if !slices.Equal(got, slices.Sorted(slices.Values(config.NotifyValues))) {
		t.Errorf("a post has %v", got)
	}
}

func TestAnIncidentKeepsItsKeyWhenTheDeploymentIsRenamed(t *testing.T) {
	keyOf := func(name string, e entry) string {
		return origin{format: config.NotifyFormat{Name: name}}.message(e, eventEnded).values()["key"]
	}
	before := keyOf("old", entry{})
	if keyOf("new", entry{OpenedAs: new("old")}) != before || keyOf("new", entry{}) == before {
		t.Error("want the key of the name under which an incident has opened")
	}
}
