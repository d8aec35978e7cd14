package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// listVariable makes a trial print the statements or commands that it has counted.
const listVariable = "BENCH_LIST"

// loadCounted gives our hosts on PostgreSQL t.Jobs to count, which are due tomorrow.
func loadCounted(ctx context.Context, addr string, t trial, c contender) error {
	if t.Jobs == 0 || c.name != stockHost {
		return nil
	}
	return execute(ctx, urlOf(addr), insertDelayed(hostQueue(0), t.Jobs), "VACUUM ANALYZE")
}

// watchFleet measures the load that t.Hosts put on their server, while they get t.Rate jobs a second.
func watchFleet(ctx context.Context, env environment, t trial, c contender) (v values, err error) {
	warmUp := t.Over / 2
	untimed := int(warmUp.Seconds() * float64(t.Rate))
	t.Jobs = int(t.Over.Seconds() * float64(t.Rate))
	waits := newDurations(t.Jobs)
	stop, err := c.start(ctx, env.addr, t, func(_ context.Context, p orderPaid) error {
		if p.OrderID >= untimed {
			waits.add(time.Since(time.Unix(0, p.At)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	server := env.probe.(fleetProbe)
	if t.Rate == 0 {
		return watchIdleFleet(ctx, env, t)
	}
	put, err := c.publisher(ctx, env.addr)
	if err != nil {
		return nil, err
	}
	if err := publishSteadily(put, orders(0, untimed), t.Rate); err != nil {
		return nil, err
	}
	v, took, err := loadDuring(ctx, server, func() error { return publishSteadily(put, orders(untimed, untimed+t.Jobs), t.Rate) })
	if err != nil {
		return nil, err
	}
	if err := await(ctx, waits.done, waits.count, t); err != nil {
		return nil, err
	}
	maps.Copy(v, waits.values())
	v["jobs_per_s"] = float64(t.Jobs) / took.Seconds()
	v.addPerJob()
	return v, nil
}

// addPerJob divides some of the rates by that of the jobs.
func (v values) addPerJob() {
	for _, name := range []string{"claims", "statements", "commands", "cpu_ms"} {
		if rate, ok := v[name+"_per_s"]; ok {
			v[name+"_per_job"] = rate / v["jobs_per_s"]
		}
	}
}

func watchIdleFleet(ctx context.Context, env environment, t trial) (values, error) {
	if err := sleep(ctx, min(t.Over, scrapeInterval)); err != nil {
		return nil, err
	}
	v, _, err := loadDuring(ctx, env.probe.(fleetProbe), func() error { return sleep(ctx, t.Over) })
	if err != nil || t.Contender != stockHost || t.Hosts > 1 {
		return v, err
	}
	const distance = 50 * time.Millisecond
	near, nearErr := timeStatus(ctx, env.addr, 0)
	far, farErr := timeStatus(ctx, env.addr, distance)
	v["status_round_trips"] = float64(far-near) / float64(distance)
	return v, errors.Join(nearErr, farErr)
}

// loadDuring returns the server's totals and the CPU time for each second of work, and the connections at the end.
// The CPU time is that of the server, of this OS process and of the hosts that it has started.
func loadDuring(ctx context.Context, server fleetProbe, work func() error) (v values, took time.Duration, err error) {
	if os.Getenv(listVariable) != "" {
		err = server.resetCalls(ctx)
	}
	before, totalsErr := totalsWithCPU(ctx, server)
	if err != nil || totalsErr != nil {
		return nil, 0, errors.Join(err, totalsErr)
	}
	began := time.Now()
	ownBefore := ownCPU()
	workErr := work()
	own := ownCPU() - ownBefore
	took = time.Since(began)
	after, totalsErr := totalsWithCPU(ctx, server)
	after["cpu_ms"] += ms(own)
	connections, err := server.connections(ctx)
	v = values{"connections": float64(connections)}
	for name, total := range after {
		v[name+"_per_s"] = (total - before[name]) / took.Seconds()
	}
	if err == nil && os.Getenv(listVariable) != "" {
		err = server.listCalls(ctx, os.Stderr)
	}
	return v, took, errors.Join(workErr, totalsErr, err)
}

func totalsWithCPU(ctx context.Context, server fleetProbe) (values, error) {
	used, usageErr := server.usage(ctx)
	hosts, hostsErr := cpuOfChildren()
	v, err := server.totals(ctx)
	v["server_cpu_ms"] = ms(used.cpu)
	v["cpu_ms"] = ms(used.cpu + hosts)
	return v, errors.Join(usageErr, hostsErr, err)
}

// timeStatus runs consumer status, whose connections are new, at a distance.
func timeStatus(ctx context.Context, addr string, distance time.Duration) (time.Duration, error) {
	toServer, url, err := startRelay(ctx, urlOf(addr), distance)
	if err != nil {
		return 0, err
	}
	defer toServer.close()
	file := filepath.Join(filepath.Dir(binaryOf(addr)), "status.yaml")
	config := idleConfig(url, "127.0.0.1:0", fleetProcesses) + logHandler + initSettings
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		return 0, err
	}
	began := time.Now()
	output, err := exec.CommandContext(ctx, binaryOf(addr), "status", "--config", file).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("consumer status: %w\n%s", err, output)
	}
	return time.Since(began), nil
}
