package combination

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"

	"github.com/goconsumer/consumer/core"
)

// socketVariable has the socket of a host's attached workers.
const socketVariable = "WORKER_SOCKET"

func serveResident(send func(report)) error {
	hostID, input := os.Getppid(), bufio.NewScanner(os.Stdin)
	for input.Scan() {
		job, err := core.Decode(input.Bytes())
		if err != nil {
			return err
		}
		err = json.NewEncoder(os.Stdout).Encode(replyTo(context.Background(), job, hostID, send))
		if err != nil {
			return err
		}
	}
	return input.Err()
}

func replyTo(ctx context.Context, job *core.Job, hostID int, send func(report)) map[string]any {
	ctx = core.WithForegroundCheckpoint(ctx, job.Checkpoint())
	reply := map[string]any{"jobId": job.ID}
	reply["status"] = handle(ctx, job, run{Host: hostID, IsResident: true}, runsTo(send))
	reply["skip"] = scriptOf(job).Skips
	if scriptOf(job).Saves {
		reply["checkpoint"] = core.WithCurrentCheckpoint(ctx, job).Checkpoint().Value
	}
	return reply
}

// listenAsApplication serves attached workers in the host's OS process, so that they share its crashes.
func listenAsApplication(ctx context.Context, send func(report)) error {
	socket := fmt.Sprint("@consumer-combination-", os.Getpid()) // An abstract socket leaves no file after a kill.
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return err
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serveAttached(context.WithoutCancel(ctx), conn, send)
		}
	}()
	return os.Setenv(socketVariable, socket)
}

func serveAttached(ctx context.Context, conn net.Conn, send func(report)) {
	defer func() { _ = conn.Close() }()
	_, _ = fmt.Fprintln(conn, `{"consumerProtocol":3,"cancel":true}`)
	cancels := map[int]context.CancelFunc{}
	for input := json.NewDecoder(conn); ; {
		var call struct {
			Run int
			Job json.RawMessage
		}
		if input.Decode(&call) != nil {
			return
		}
		if call.Job == nil {
			cancels[call.Run]()
			continue
		}
		job, err := core.Decode(call.Job)
		if err != nil {
			return
		}
		running, cancel := context.WithCancel(ctx)
		cancels[call.Run] = cancel
		go func() {
			reply := replyTo(running, job, os.Getpid(), send)
			if reply["status"] == "" { // It was cancelled.
				reply = map[string]any{"status": "RETRY"}
			}
			reply["consumerProtocol"] = 3
			reply["run"] = call.Run
			_ = json.NewEncoder(conn).Encode(reply)
		}()
	}
}
