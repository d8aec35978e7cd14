package pgxdb

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const subscribeTimeout = 30 * time.Second

// ErrPooler is returned by Listen behind a pooler, which passes on no notifications.
var ErrPooler = errors.New("the connection goes through a pooler")

var errNoConnectionToSpare = errors.New("no connection is left for notifications")

// Listen passes the payloads of a channel to notified until ctx ends or the connection fails. It calls
// started once it listens. isOwn means that the sender is a connection of this pool. Meanwhile it counts
// the announcements. The DB must have a pool of its own, and calls must not overlap.
func (db *DB) Listen(ctx context.Context, channel string, started func(), notified func(payload string, isOwn bool)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	session, err := db.detach(ctx, stop)
	if err != nil {
		return err
	}
	defer db.budget.endListening()
	defer closeSession(session)
	err = subscribe(ctx, session, channel)
	if err != nil {
		return err
	}
	db.announcements.Add(1) // Some may have been missed.
	db.isListening.Store(true)
	defer db.isListening.Store(false)
	started()
	for {
		notification, err := session.WaitForNotification(ctx)
		if err != nil {
			return err
		}
		if notification.Channel == pgsql.AnnouncementChannel {
			db.announcements.Add(1)
			continue
		}
		_, isOwn := db.backends.Load(notification.PID)
		notified(notification.Payload, isOwn)
	}
}

// Announcements implements pgsql.Listener.
func (db *DB) Announcements() (count int64, isListening bool) {
	isListening = db.isListening.Load()
	return db.announcements.Load(), isListening
}

// detach takes a connection out of the pool, but keeps it in the budget.
func (db *DB) detach(ctx context.Context, stop context.CancelFunc) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	c, err := db.acquire(ctx)
	if err != nil {
		return nil, err
	}
	if !c.session.isDirect {
		c.Release()
		return nil, ErrPooler
	}
	if !db.budget.startListening(stop) {
		c.Release()
		return nil, errNoConnectionToSpare
	}
	defer db.endTurn()
	db.backends.Delete(c.pooled.Conn().PgConn().PID())
	return c.pooled.Hijack(), nil
}

func subscribe(ctx context.Context, session *pgx.Conn, channel string) error {
	ctx, cancel := context.WithTimeout(ctx, subscribeTimeout)
	defer cancel()
	mark := pgsql.MarkListener()
	_, err := session.Exec(ctx, mark.SQL, mark.Args...)
	if err != nil {
		return err
	}
	_, err = session.Exec(ctx, "LISTEN "+pgsql.Quote(channel)+"; LISTEN "+pgsql.AnnouncementChannel)
	return err
}

func closeSession(session *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = session.Close(ctx) // The socket is closed in any case.
}
