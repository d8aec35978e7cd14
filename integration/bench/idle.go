package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/procfs"
)

// createQueues starts a host and stops it, so that the measured start finds its queues.
func createQueues(ctx context.Context, addr string, t trial, _ contender) error {
	ctx, cancel := context.WithTimeout(ctx, 2*trialLimit)
	defer cancel()
	h, err := startHost(addr, t.Concurrency, logHandler)
	if err != nil {
		return err
	}
	return h.stop(h.awaitReady(ctx))
}

// idleHost measures a host without jobs from outside, through /proc.
func idleHost(ctx context.Context, env environment, t trial, _ contender) (v values, err error) {
	begin := time.Now()
	h, err := startHost(env.addr, t.Concurrency, logHandler)
	if err != nil {
		return nil, err
	}
	defer func() { err = h.stop(err) }()
	if err := h.awaitReady(ctx); err != nil {
		return nil, err
	}
	ready := time.Since(begin)
	v, err = watchIdle(ctx, env, h.cmd.Process.Pid, t.Over)
	if err != nil {
		return nil, err
	}
	if !h.ready(ctx) {
		return nil, errors.New("the host did not stay ready")
	}
	v["ready_s"] = ready.Seconds()
	return v, nil
}

// watchIdle lets an OS process settle and then measures it for the length of window.
func watchIdle(ctx context.Context, env environment, pid int, window time.Duration) (values, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return nil, err
	}
	var readings [2]hostReading
	for i, pause := range []time.Duration{window / 3, window} {
		if err := sleep(ctx, pause); err != nil {
			return nil, err
		}
		readings[i], err = readHost(ctx, process, env.probe)
		if err != nil {
			return nil, err
		}
	}
	connections, err := connectionsTo(process, urlOf(env.addr))
	if err != nil {
		return nil, err
	}
	status, err := process.NewStatus()
	if err != nil {
		return nil, err
	}
	before, after := readings[0], readings[1]
	seconds := after.at.Sub(before.at).Seconds()
	v := values{
		"connections":       float64(connections),
		"idle_kib_per_s":    float64(after.bytes-before.bytes) / 1024 / seconds,
		"idle_cpu_ms_per_s": ms(after.cpu-before.cpu) / seconds,
		"peak_rss_mib":      float64(status.VmHWM) / (1 << 20),
	}
	return v, nil
}

// hostReading is what a host spent up to one moment.
type hostReading struct {
	reading
	cpu time.Duration
	// bytes were read or written by system calls. An idle host logs nothing, so apart from the Go
	// runtime's 8-byte wake-ups they are its traffic in both directions, closed connections included.
	bytes uint64
}

func readHost(ctx context.Context, process procfs.Proc, p probe) (r hostReading, err error) {
	r.reading, err = read(ctx, p)
	if err != nil {
		return r, err
	}
	io, err := process.IO()
	if err != nil {
		return r, err
	}
	r.bytes = io.RChar + io.WChar
	r.cpu, err = cpuOfThreads(process.PID)
	return r, err
}

// connectionsTo counts the sockets of a process that lead to the port of a broker's IPv4 URL.
func connectionsTo(process procfs.Proc, brokerURL string) (int, error) {
	broker, err := url.Parse(brokerURL)
	if err != nil {
		return 0, err
	}
	files, err := process.FileDescriptorTargets()
	if err != nil {
		return 0, err
	}
	system, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	sockets, err := system.NetTCP() //nolint:staticcheck // its replacement, netlink, is faster but a further dependency
	if err != nil {
		return 0, err
	}
	found := map[uint64]bool{} // the table can repeat a line while it changes
	for _, socket := range sockets {
		if strconv.FormatUint(socket.RemPort, 10) == broker.Port() && slices.Contains(files, fmt.Sprintf("socket:[%d]", socket.Inode)) {
			found[socket.Inode] = true
		}
	}
	return len(found), nil
}
