package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/procfs"

	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// Sessions with these application names are not the contender's.
const (
	probeApplication  = "bench-probe"
	feederApplication = "bench-feeder"
)

// postgresServer gives each trial a database of its own.
type postgresServer struct {
	server *testsql.Server
	admin  *pgx.Conn
}

func startPostgres(ctx context.Context) (broker, error) { return startPostgresWith(ctx) }

func startPostgresWith(ctx context.Context, args ...string) (broker, error) {
	server, err := testsql.Run(testsql.Postgres, args...)
	if err != nil {
		return nil, fmt.Errorf("start PostgreSQL (make bench provides one): %w", err)
	}
	s := &postgresServer{server: server}
	s.admin, err = pgx.Connect(ctx, s.url("postgres"))
	if err != nil {
		server.Close()
		return nil, err
	}
	return s, nil
}

func (s *postgresServer) url(database string) string {
	return "postgres://test@" + s.server.Addr() + "/" + database + "?sslmode=disable"
}

func (s *postgresServer) prepare(ctx context.Context, t trial) (addr string, err error) {
	for _, statement := range []string{"DROP DATABASE IF EXISTS bench WITH (FORCE)", "CREATE DATABASE bench"} {
		_, err := s.admin.Exec(ctx, statement)
		if err != nil {
			return "", err
		}
	}
	addr = s.url("bench")
	return addr, tablesOf(t.Contender).migrate(ctx, addr)
}

func (s *postgresServer) versions(context.Context) (map[string]string, error) {
	versions := moduleVersions("github.com/jackc/pgx/v5", "github.com/riverqueue/river")
	versions["postgres"], _, _ = strings.Cut(s.admin.PgConn().ParameterStatus("server_version"), " ")
	return versions, nil
}

func (s *postgresServer) stop() error {
	defer s.server.Close()
	return s.admin.Close(context.Background())
}

func withApplication(addr, name string) string { return addr + "&application_name=" + name }

// execute runs statements on a connection of their own.
func execute(ctx context.Context, addr string, statements ...string) error {
	conn, err := pgx.Connect(ctx, withApplication(addr, feederApplication))
	if err != nil {
		return err
	}
	for _, statement := range statements {
		if err == nil {
			_, err = conn.Exec(ctx, statement)
		}
	}
	return errors.Join(err, conn.Close(ctx))
}

// postgresProbe has a session of its own.
type postgresProbe struct {
	conn *pgx.Conn
	// held looks for the jobs whose ids are above watchedFrom, and at most lastID.
	watchedFrom, lastID int64
}

func probePostgres(ctx context.Context, addr string) (probe, error) {
	conn, err := pgx.Connect(ctx, withApplication(addr, probeApplication))
	return &postgresProbe{conn: conn}, err
}

func (p *postgresProbe) count(ctx context.Context, query string, args ...any) (n int64, err error) {
	err = p.conn.QueryRow(ctx, query, args...).Scan(&n)
	return n, err
}

// usage adds up the postmaster and its children, also those that have ended. It is 0 where the system has no /proc.
func (p *postgresProbe) usage(context.Context) (usage, error) {
	const tick = time.Second / 100
	u := usage{commands: -1}
	own := int(p.conn.PgConn().PID())
	stats := processStats()
	at := slices.IndexFunc(stats, func(stat procfs.ProcStat) bool { return stat.PID == own })
	if at < 0 {
		return u, nil
	}
	postmaster := stats[at].PPID
	for _, stat := range stats {
		isServer := stat.PID == postmaster || stat.PPID == postmaster
		if isServer && stat.PID != own {
			running, _ := cpuOfThreads(stat.PID) // It fails for a process that has just ended.
			u.cpu += running + time.Duration(stat.CUTime+stat.CSTime)*tick
		}
	}
	return u, nil
}

func (p *postgresProbe) close() error { return p.conn.Close(context.Background()) }
