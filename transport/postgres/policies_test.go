package postgres

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv"
)

// secure turns row-level security on or off for a table.
func (f *fixture) secure(table, verb string) {
	f.exec("ALTER TABLE {schema}." + table + " " + verb + " ROW LEVEL SECURITY")
}

func TestRowLevelSecurityIsAnErrorAndNoEmptyQueue(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		admin := f.server.Connect(t, f.url)
		limited, _ := admin.NewUser("ALL ON ALL TABLES IN SCHEMA "+admin.Name(), "USAGE ON ALL SEQUENCES IN SCHEMA "+admin.Name())
		d := openURL(t, limited.URL, steady)
		w := f.worker(d)
		f.insert("now()", "running")
		running := w.receive(1)
		store, err := d.OpenDeadLetters(t.Context(), f.binding)
		testenv.Must(t, err)

		f.secure("consumer_jobs", "ENABLE")
		f.secure("consumer_dead_jobs", "ENABLE")
		f.insert("now()", "waiting")
		_, countErr := d.Inspect(t.Context(), f.binding)
		_, peekErr := d.Peek(t.Context(), f.binding, 1)
		listErr := deadops.Select(t.Context(), store, deadletter.Filter{}, func(*deadletter.Entry) error { return nil })
		for call, err := range map[string]error{"count": countErr, "peek": peekErr, "list": listErr, "settle": w.results(done(running...)...)[0]} {
			if err == nil || !strings.Contains(err.Error(), "BYPASSRLS") {
				t.Errorf("%s: %v, want the remedy for row-level security", call, err)
			}
		}

		f.secure("consumer_jobs", "DISABLE")
		f.secure("consumer_dead_jobs", "DISABLE")
		w.apply(done(running...)...)
		checkNames(t, w.receive(1), "waiting")
	})
}

func TestAPolicyMayLimitAProducerToItsQueue(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		producer, _ := f.server.Connect(t, f.url).NewUser("INSERT ON consumer_jobs")
		f.secure("consumer_jobs", "ENABLE")
		f.exec("CREATE POLICY own ON {schema}.consumer_jobs FOR INSERT WITH CHECK (queue = 'own')")
		d := openURL(t, producer.URL, steady)
		for queue, isAllowed := range map[string]bool{"own": true, "other": false} {
			b := f.binding
			b.Queue = queue
			publisher, err := d.OpenPublisher(t.Context(), b)
			testenv.Must(t, err)
			for range 2 {
				err := errors.Join(publisher.Publish(t.Context(), []core.Message{{Body: []byte("{}")}})...)
				if (err == nil) != isAllowed {
					t.Errorf("publish to %s: %v", queue, err)
				}
			}
			testenv.Must(t, publisher.Close(context.Background()))
		}
		if n := f.countJobs("true"); n != 2 {
			t.Errorf("%d jobs are stored, want 2", n)
		}
	})
}
