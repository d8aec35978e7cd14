package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// fleetProbe reads what a server has done for all its clients.
type fleetProbe interface {
	probe
	// resetCalls starts the counts of listCalls at zero.
	resetCalls(ctx context.Context) error
	listCalls(ctx context.Context, w io.Writer) error
	// totals has counters that only grow. It is not nil.
	totals(ctx context.Context) (values, error)
	connections(ctx context.Context) (int64, error)
}

func probeFleetOnPostgres(ctx context.Context, addr string) (probe, error) {
	err := execute(ctx, urlOf(addr), "CREATE EXTENSION pg_stat_statements", "SELECT pg_stat_statements_reset()")
	if err != nil {
		return nil, err
	}
	// The probe's own statements are not counted.
	return probePostgres(ctx, urlOf(addr)+"&pg_stat_statements.track=none")
}

// statementTotals counts BEGIN, COMMIT and settings too.
const statementTotals = `SELECT sum(calls)::float8 AS statements,
	sum(calls) FILTER (WHERE query ~ 'UPDATE\s+\S*consumer_jobs SET owner = \$\d+, claim|locked_jobs')::float8 AS claims,
	sum(shared_blks_hit + shared_blks_read) FILTER (WHERE query ~ 'FILTER \(WHERE waits\)|TABLESAMPLE')::float8 AS count_pages,
	(pg_current_wal_insert_lsn() - '0/0')::float8 / 1024 AS wal_kib
	FROM pg_stat_statements`

func (p *postgresProbe) totals(ctx context.Context) (values, error) {
	rows, err := p.conn.Query(ctx, statementTotals)
	if err != nil {
		return values{}, err
	}
	columns, err := pgx.CollectOneRow(rows, pgx.RowToMap)
	v := values{}
	for name, column := range columns {
		// A sum of no statements is missing, so that a changed statement does not look free.
		if total, ok := column.(float64); ok {
			v[name] = total
		}
	}
	return v, err
}

func (p *postgresProbe) resetCalls(ctx context.Context) error {
	_, err := p.conn.Exec(ctx, "SELECT pg_stat_statements_reset()")
	return err
}

func (p *postgresProbe) listCalls(ctx context.Context, w io.Writer) error {
	const list = `SELECT coalesce(string_agg(format(E'%6s calls %7s ms  %s\n', calls, round(total_exec_time::numeric, 1),
		left(regexp_replace(query, '--[^\n]*\s+|\s+', ' ', 'g'), 170)), '' ORDER BY calls DESC), '') FROM pg_stat_statements`
	var text string
	err := p.conn.QueryRow(ctx, list).Scan(&text)
	fmt.Fprint(w, text)
	return err
}

func (p *postgresProbe) connections(ctx context.Context) (int64, error) {
	return p.count(ctx, "SELECT count(*) "+contenderSessions, probeApplication, feederApplication)
}

func probeFleetOnRedis(ctx context.Context, addr string) (probe, error) {
	return probeRedis(ctx, redisAddress(addr))
}

func (p *redisProbe) totals(ctx context.Context) (values, error) {
	used, err := p.usage(ctx)
	stats := p.rdb.InfoMap(ctx, "stats")
	in, inErr := strconv.ParseFloat(stats.Item("Stats", "total_net_input_bytes"), 64)
	out, outErr := strconv.ParseFloat(stats.Item("Stats", "total_net_output_bytes"), 64)
	return values{"commands": float64(used.commands), "kib": (in + out) / 1024}, errors.Join(err, inErr, outErr)
}

func (p *redisProbe) resetCalls(ctx context.Context) error { return p.rdb.ConfigResetStat(ctx).Err() }

func (p *redisProbe) listCalls(ctx context.Context, w io.Writer) error {
	text, err := p.rdb.Info(ctx, "commandstats").Result()
	fmt.Fprint(w, text)
	return err
}

func (p *redisProbe) connections(ctx context.Context) (int64, error) {
	const own = 2 // The probe and the parent have one each.
	all, err := strconv.ParseInt(p.rdb.InfoMap(ctx, "clients").Item("Clients", "connected_clients"), 10, 64)
	return all - own, err
}
