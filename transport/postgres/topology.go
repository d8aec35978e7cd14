package postgres

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

const jobsTable = "consumer_jobs"

type table struct{ name, purpose string }

// tables are those that every queue uses.
var tables = []table{
	{name: jobsTable, purpose: "ready, delayed and running jobs"},
	{name: "consumer_leases", purpose: "leases of the workers"},
	{name: "consumer_paused_queues", purpose: "paused queues"},
	{name: "consumer_dead_jobs", purpose: "dead letters"},
}

func tablesOf(b core.Binding) []table {
	if !b.IsKeyed() {
		return tables
	}
	return slices.Concat(tables, []table{
		{name: "consumer_job_keys", purpose: "keys in the order of their turns"},
		{name: "consumer_job_claims", purpose: "claims of running jobs"},
	})
}

var (
	_ transport.TopologyManager = (*Driver)(nil)
	_ brokerops.TemporaryQueuer = (*Driver)(nil)
)

// Topology implements transport.TopologyManager. All queues of a schema share its tables.
func (d *Driver) Topology(b core.Binding) ([]transport.Object, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return d.objects(b, func(string) transport.ObjectState { return "" }), nil
}

// DiffTopology implements transport.TopologyManager.
func (d *Driver) DiffTopology(ctx context.Context, b core.Binding) ([]transport.Object, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	var existing []string
	err = broker.Run(ctx, dbOf(d).Shared, pgsql.Column(&existing, `SELECT relname::text FROM pg_class c WHERE `+broker.IsOurs, d.options.Schema, append(pgsql.Queues.Tables(), pgsql.Keys.Tables()...)))
	if err != nil {
		return nil, dbOf(d).WrapSetup("list the tables", err)
	}
	return d.objects(b, func(table string) transport.ObjectState {
		if slices.Contains(existing, table) {
			return transport.ObjectOK
		}
		return transport.ObjectMissing
	}), nil
}

// objects starts with the queue, because the move command tells queues apart by their first object.
func (d *Driver) objects(b core.Binding, stateOf func(table string) transport.ObjectState) []transport.Object {
	prefix := ""
	if d.options.Schema != "" {
		prefix = d.options.Schema + "."
	}
	objects := []transport.Object{{Kind: "queue", Name: b.Queue, Purpose: "the rows with this value in the column queue", State: stateOf(jobsTable)}}
	for _, table := range tablesOf(b) {
		objects = append(objects, transport.Object{Kind: "table", Name: prefix + table.name, Purpose: table.purpose, State: stateOf(table.name)})
	}
	return objects
}

// ApplyTopology implements transport.TopologyManager with [Driver.Migrate].
func (d *Driver) ApplyTopology(ctx context.Context, b core.Binding) error {
	_, err := d.resolve(b)
	if err != nil {
		return err
	}
	return d.Migrate(ctx)
}

// TemporaryQueue implements brokerops.TemporaryQueuer.
func (d *Driver) TemporaryQueue(b core.Binding, name string) (core.Binding, func(context.Context) error, error) {
	b.Queue = name
	_, err := d.resolve(b)
	if err != nil {
		return b, nil, err
	}
	return b, func(ctx context.Context) error {
		var deletions []pgsql.Statement
		for _, table := range tablesOf(b) {
			deletions = append(deletions, pgsql.Exec("DELETE FROM {schema}."+table.name+" WHERE queue = $1", name))
		}
		return dbOf(d).WrapSetup("remove queue "+name, pgsql.Run(ctx, dbOf(d).Shared, deletions...))
	}, nil
}
