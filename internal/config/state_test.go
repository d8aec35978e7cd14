package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis"
)

func parseFeatures(processKeys, sections string) (*config.Config, error) {
	text := "transports: {r: {url: 'redis://127.0.0.1'}}\nprocesses: {p: {transport: r, queue: q" + processKeys + "}}\n" + sections
	return config.Parse("f", []byte(text), config.Options{Transports: transport.Set{redis.Transport()}, Databases: []database.Driver{postgres.Driver()}})
}

func TestStateScheduleAndDatabaseErrors(t *testing.T) {
	const memory, main = "state: {store: memory}\n", "databases: {main: {url: 'postgres://localhost/app'}}\n"
	for _, c := range [][3]string{
		{", idempotency: {}", "", "idempotency needs a state store"},
		{", rate_limit: {per: 1s}", memory, "rate_limit has no limit"},
		{", rate_limit: {limit: 1, burst: 2}", memory, "burst between 1 and the limit"},
		{", rate_limit: {limit: 1}, isolation: os", memory, "share no memory"},
		{"", "state: {}", "state needs either transport"},
		{"", "state: {store: memory, transport: r}", "state needs either transport"},
		{"", "schedules: {s: {every: 1s, process: p, type: t}}", "schedules needs a state store"},
		{"", memory + "schedules: {s: {every: 1s, process: pp, type: t}}", `unknown process "pp"`},
		{"", memory + "schedules: {s: {cron: '61 * * * *', process: p, type: t}}", `schedules.s is invalid: cron "61`},
		{"", memory + "schedules: {s: {every: 1s, process: p, type: t, meta: [1]}}", "meta must be a mapping"},
		{"", "notify: {url: hooks.example.com/T1/B2}", "notify.url must be a URL that starts with https://"},
		{"", "databases: {main: {url: 'sqlite://x'}}", "must start with postgres://"},
		{"", "databases: {main: {url: 'postgres://localhost/app?sslmode=maybe'}}", "sslmode is invalid"},
		{"", main + "outbox: {database: mian}", `did you mean "main"`},
		{", dead_letter: {driver: sql}", main, "dead_letter has no database"},
		{", dead_letter: {driver: sql, database: main, max_len: 5}", main, "max_len is not supported"},
	} {
		if _, err := parseFeatures(c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want only %q", err, c[2])
		}
	}
}

func TestWebhookIsMaskedAndMayBeEmpty(t *testing.T) {
	cfg, err := parseFeatures("", "notify: {url: 'https://hooks.example.com/hunter2'}")
	if err != nil {
		t.Fatal(err)
	}
	if shown := fmt.Sprint(cfg.Values()); strings.Contains(shown, "hunter2") || !strings.HasSuffix(cfg.NotifyURL, "hunter2") {
		t.Errorf("the URL is %s, and the values are %s", cfg.NotifyURL, shown)
	}
	if _, err := parseFeatures("", "notify: {url: 'hooks.example.com/hunter2'}"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a wrong URL gives %v", err)
	}
	cfg, err = parseFeatures("", `notify: {url: "${UNSET_WEBHOOK:-}"}`)
	if err != nil || cfg.NotifyURL != "" {
		t.Errorf("an empty URL gives %v", err)
	}
}

func TestDatabasePasswordIsMasked(t *testing.T) {
	cfg, err := parseFeatures("", "databases: {a: {url: 'postgres://u:hunter2@localhost/app?sslpassword=hunter2'}}")
	if err != nil {
		t.Fatal(err)
	}
	if shown := fmt.Sprint(cfg.Values()); strings.Contains(shown, "hunter2") || !strings.Contains(shown, "localhost/app") {
		t.Error(shown)
	}
	for _, password := range []string{"hunter2%", "hunter2/x", "hunter2?x", "hunter2#x", "a b@hunter2/x"} {
		_, err := parseFeatures("", "databases: {a: {url: 'postgres://u:"+password+"@localhost/app?sslmode=maybe'}}")
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", password, err)
		}
	}
}
