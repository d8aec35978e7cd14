package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres"
)

// A host that listens polls for these changes only every few seconds.
func TestAnOverrideAndTheFirstScheduleAreAnnounced(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	url := testsql.Start(t, testsql.Postgres).TransportURL(t)
	config, _, err := pgxdb.ParseURL(url)
	testenv.Must(t, err)
	pgxdb.TakeSchema(config)
	listener, err := pgx.ConnectConfig(ctx, config)
	testenv.Must(t, err)
	defer func() { _ = listener.Close(context.Background()) }()
	_, err = listener.Exec(ctx, "LISTEN "+pgsql.AnnouncementChannel)
	testenv.Must(t, err)
	wantAnnouncements := func(change string, want int) {
		t.Helper()
		_, err := listener.Exec(ctx, "NOTIFY "+pgsql.AnnouncementChannel+", 'end'")
		testenv.Must(t, err)
		for count := 0; ; count++ {
			notification, err := listener.WaitForNotification(ctx)
			testenv.Must(t, err)
			if notification.Payload == "end" {
				if count != want {
					t.Errorf("%s has sent %d announcements, want %d", change, count, want)
				}
				return
			}
		}
	}

	driver, err := postgres.Open(url, postgres.Options{})
	testenv.Must(t, err)
	defer func() { _ = driver.Close(context.Background()) }()
	client := consumer.NewClient(driver, consumer.WithQueue("play", consumer.QueueConfig{}))
	defer client.Close()
	save := func(name string) {
		_, err := client.SaveSchedule(ctx, consumer.Schedule{Name: name, Every: time.Hour, Process: "play", Type: "play.job"})
		testenv.Must(t, err)
	}
	save("first")
	wantAnnouncements("the first schedule", 1)
	save("second")
	wantAnnouncements("a further schedule", 0)
	_, err = client.SetConcurrency(ctx, "play", 3)
	testenv.Must(t, err)
	wantAnnouncements("an override", 1)
}
