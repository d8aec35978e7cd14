package pgxdb

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// headStart is how long a server may take before the next one is tried beside it.
	headStart = 250 * time.Millisecond
	// lastGoodHeadStart is longer, because a switch ends all calls in progress.
	lastGoodHeadStart = time.Second
	// retryPause is for a standby, which may be promoted while the primary does not answer.
	retryPause    = 500 * time.Millisecond
	searchTimeout = 30 * time.Second
)

// search looks for the first server that accepts a connection. It fails once every server has failed.
type search struct {
	list      *serverList
	preferred string // It is the last good server, or "".
	done      chan struct{}
	err       error
}

type probeResult struct {
	position int
	err      error
}

func (s *search) wait(ctx context.Context) error {
	if !notify.Wait(ctx, s.done) {
		return ctx.Err()
	}
	return s.err
}

func (s *search) run() {
	ctx, cancel := context.WithTimeout(s.list.ctx, searchTimeout)
	defer cancel()
	var address string
	address, s.err = s.find(ctx)
	s.list.endSearch(address)
	close(s.done)
}

func (s *search) find(ctx context.Context) (address string, err error) {
	addresses := s.list.addresses
	pause := headStart
	if s.preferred != "" {
		first := slices.Index(addresses, s.preferred)
		addresses = slices.Concat(addresses[first:], addresses[:first])
		pause = lastGoodHeadStart
	}
	results := make(chan probeResult)
	failures := make([]error, len(addresses))
	for started := 0; slices.Contains(failures, nil); pause = headStart {
		if started < len(addresses) {
			go s.keepProbing(ctx, started, addresses[started], results)
			started++
		}
		select {
		case result := <-results:
			if result.err == nil {
				return addresses[result.position], nil
			}
			failures[result.position] = result.err
		case <-time.After(pause):
		case <-ctx.Done():
			return "", errors.Join(append(failures, ctx.Err())...)
		}
	}
	return "", errors.Join(failures...)
}

func (s *search) keepProbing(ctx context.Context, position int, address string, results chan<- probeResult) {
	for {
		select {
		case results <- probeResult{position: position, err: s.probe(ctx, address)}:
		case <-ctx.Done():
			return
		}
		if !wait.Sleep(ctx, retryPause) {
			return
		}
	}
}

func (s *search) probe(ctx context.Context, address string) error {
	config := s.list.base.Copy()
	err := s.list.configure(ctx, config, address)
	if err != nil {
		return err
	}
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if address == s.preferred && pgsql.Code(err) == pgsql.CodeTooManyConnections { // It is alive.
		return nil
	}
	if err != nil {
		return err
	}
	_ = conn.Close(ctx) // The server has answered.
	return nil
}
