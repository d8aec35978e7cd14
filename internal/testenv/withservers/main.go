// Command withservers starts the brokers that are slow to start, runs a command whose test
// processes all share them, and stops them. A broker that is not installed is left out.
//
// scripts/servers.sh installs the brokers and then runs this command.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

var tier = flag.String("tier", "default", "the test tier; full adds RabbitMQ 4")

type server struct {
	name   string
	wanted bool
	share  func(dir string) (stop func(), err error)
}

func allServers() []server {
	return []server{
		{"amqp", testenv.Selected("amqp"), testrabbit.V3.Share},
		{"amqp4", testenv.Selected("amqp") && *tier == "full", testrabbit.V4.Share},
		{"kafka", testenv.Selected("kafka"), testkafka.Share},
	}
}

func main() {
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: withservers [-tier full] COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "withservers:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	dir, err := os.MkdirTemp("", "consumer-servers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	stop, err := startAll(dir)
	defer stop()
	if err != nil {
		return err
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), testserver.SharedVariable+"="+dir)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() {
		for received := range signals {
			cmd.Process.Signal(received)
		}
	}()
	return cmd.Wait()
}

// startAll starts the wanted servers concurrently. The caller calls stop even after an error.
func startAll(dir string) (stop func(), err error) {
	servers := allServers()
	stops, errs := make([]func(), len(servers)), make([]error, len(servers))
	var starting sync.WaitGroup
	for i, server := range servers {
		if !server.wanted {
			continue
		}
		starting.Go(func() {
			own := filepath.Join(dir, server.name)
			err := os.Mkdir(own, 0o700)
			if err == nil {
				stops[i], err = server.share(own)
			}
			if err != nil && !errors.Is(err, exec.ErrNotFound) {
				errs[i] = fmt.Errorf("start %s: %w", server.name, err)
			}
		})
	}
	starting.Wait()
	return func() {
		for _, stop := range stops {
			if stop != nil {
				stop()
			}
		}
	}, errors.Join(errs...)
}
