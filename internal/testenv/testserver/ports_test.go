package testserver

import (
	"context"
	"net"
	"os/exec"
	"sync"
	"testing"
)

func TestReservedPortStaysFreeAndIsNotReused(t *testing.T) {
	t.Parallel()
	mine, err := FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	for _, port := range mine {
		if reserve(port) {
			t.Errorf("port %s was given away twice", port)
		}
		listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			t.Errorf("the port is not free: %v", err)
			continue
		}
		listener.Close()
	}
}

// A child process has a copy of every socket of its parent until it executes its program.
func TestPortIsFreeAtOnceWhileProcessesStart(t *testing.T) {
	t.Parallel()
	var starting sync.WaitGroup
	defer starting.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	starting.Go(func() {
		for ctx.Err() == nil {
			_ = exec.CommandContext(ctx, "true").Run()
		}
	})
	for range 300 {
		addr, err := FreeAddress()
		if err != nil {
			t.Fatal(err)
		}
		listener, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatalf("the port is not free: %v", err)
		}
		listener.Close()
	}
}
