package host

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// Queues says where the jobs of a process are, and how many. It knows no handler.
type Queues struct {
	*Settings
	connections *Connections
	features    *Features
	subscribers subscriberCache
}

// Address returns where the jobs of a process wait. It does not connect.
func (q *Queues) Address(process *config.Process) address.Address {
	return address.Address{
		Transport: process.Transport,
		Kind:      q.connections.KindOf(process.Transport).Name,
		Queue:     process.Queue,
		Group:     q.Locate(process).Group,
	}
}

// AddressID identifies the address of a process together with its server.
func (q *Queues) AddressID(process *config.Process) string {
	return shortHash(q.Address(process).String() + " " + q.Locate(process).Server)
}

// Locate asks the driver of a process. The server is hashed, because a mistyped URL can have a password in its place.
func (q *Queues) Locate(process *config.Process) address.Location {
	driver, _ := q.connections.CurrentDriver(process.Transport) // The driver's users report an error.
	locator, canLocate := driver.(address.Locator)
	if !canLocate {
		return address.Location{DeadLetters: process.Queue}
	}
	location := locator.Locate(q.Binding(process))
	if location.Server != "" {
		location.Server = shortHash(strings.ReplaceAll(location.Server, "localhost:", "127.0.0.1:"))
	}
	return location
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// WithPrevious returns a process, followed by a copy for each previous address at which its jobs may wait. The copies have
// the same name, so they must not be looked up by it. An error comes with the queues that can be reached.
func (q *Queues) WithPrevious(ctx context.Context, name string) ([]*config.Process, error) {
	process, err := q.Process(name)
	if err != nil {
		return nil, err
	}
	queues := []*config.Process{process}
	for _, a := range q.features.list {
		if a.PreviousQueues != nil {
			previous, err := a.PreviousQueues(ctx, process)
			return append(queues, previous...), err
		}
	}
	return queues, nil
}
