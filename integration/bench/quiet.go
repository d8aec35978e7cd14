package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goconsumer/consumer"
)

const chainSteps = "a chain"

// quietFamilies measure the README's worker with few jobs or none.
func quietFamilies() []family {
	onPostgres := quietFamily(riverWithDefaults(), postgresDriver, "statements")
	onPostgres.name = "quiet-postgres"
	onPostgres.start = startCountingPostgres
	onPostgres.probe = probeFleetOnPostgres

	onRedis := quietFamily(asynqWithRetention(), redisDriver, "commands")
	onRedis.name = "quiet-redis"
	onRedis.start = startRedis
	onRedis.probe = probeRedis
	return []family{onPostgres, onRedis}
}

// quietFamily lacks its name and server. calls is what that server counts.
func quietFamily(peer contender, open openDriver, calls string) family {
	const window = 20 * time.Second
	both := []string{peer.name, trackedWorker}
	return family{
		limit:      peer.name,
		contenders: []contender{peer, readmeSample{open: open, tracked: true}.contender(trackedWorker, "the README's sample", nil)},
		rows: []row{
			{trial{Row: oneIdle, Kind: "fleet", Concurrency: sampleSlots, Over: window}, both},
			{trial{Row: quietHost, Kind: "fleet", Concurrency: sampleSlots, Rate: 3, Over: window}, both},
			{trial{Row: quietFleet, Kind: "fleet", Concurrency: sampleSlots, Hosts: 12, Rate: 3, Over: window}, both},
			{trial{Row: chainSteps, Kind: "chain", Shape: chain, Jobs: 300}, []string{trackedWorker}},
		},
		summary: slices.Concat(
			fleetLines(oneIdle, calls+"_per_s", "cpu_ms_per_s"),
			fleetLines(quietHost, calls+"_per_job", "cpu_ms_per_job", "p50_ms"),
			fleetLines(quietFleet, calls+"_per_job", "cpu_ms_per_job"),
			fleetLines(chainSteps, calls+"_per_job", "cpu_ms_per_job"),
		),
	}
}

// watchChain measures the load of a workflow whose steps run one after another.
func watchChain(ctx context.Context, env environment, t trial, _ contender) (values, error) {
	sample := readmeSample{open: redisDriver, tracked: true}
	if _, isPostgres := env.probe.(*postgresProbe); isPostgres {
		sample.open = postgresDriver
	}
	driver, options, free, err := sample.connect(env.addr)
	if err != nil {
		return nil, err
	}
	r, err := runWorkflowsOn(ctx, consumer.NewWorker(driver, queue, options...), free, t, time.Hour)
	if err != nil {
		return nil, err
	}
	v, took, err := loadDuring(ctx, env.probe.(fleetProbe), func() error {
		_, _, err := r.run(ctx, t.Jobs)
		return err
	})
	if err == nil {
		v["jobs_per_s"] = float64(t.Jobs) / took.Seconds()
		v.addPerJob()
	}
	return v, errors.Join(err, r.stop())
}
