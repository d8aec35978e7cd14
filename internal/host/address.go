package host

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/address"
)

// Address returns where the jobs of a process wait. It does not connect.
func (s *Service) Address(process *config.Process) address.Address {
	return address.Address{
		Transport: process.Transport,
		Kind:      s.KindOf(process.Transport).Name,
		Queue:     process.Queue,
		Group:     s.Locate(process).Group,
	}
}

// AddressID identifies the address of a process together with its server.
func (s *Service) AddressID(process *config.Process) string {
	return shortHash(s.Address(process).String() + " " + s.Locate(process).Server)
}

// Locate asks the driver of a process. The server is hashed, because a mistyped URL can have a password in its place.
func (s *Service) Locate(process *config.Process) address.Location {
	driver, _ := s.CurrentDriver(process.Transport) // The driver's users report an error.
	locator, canLocate := driver.(address.Locator)
	if !canLocate {
		return address.Location{DeadLetters: process.Queue}
	}
	location := locator.Locate(s.Binding(process))
	if location.Server != "" {
		location.Server = shortHash(strings.ReplaceAll(location.Server, "localhost:", "127.0.0.1:"))
	}
	return location
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// addressBook is the Attachment.Value of the feature that remembers addresses.
type addressBook interface {
	PreviousQueues(ctx context.Context, process *config.Process) ([]*config.Process, error)
}

// Queues returns a process, followed by a copy for each previous address at which its jobs may wait. The copies have
// the same name, so they must not be looked up by it. An error comes with the queues that can be reached.
func (s *Service) Queues(ctx context.Context, name string) ([]*config.Process, error) {
	process, err := s.Process(name)
	if err != nil {
		return nil, err
	}
	queues := []*config.Process{process}
	book, remembers := Lookup[addressBook](s)
	if !remembers {
		return queues, nil
	}
	previous, err := book.PreviousQueues(ctx, process)
	return append(queues, previous...), err
}
