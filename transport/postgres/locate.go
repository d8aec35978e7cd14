package postgres

import (
	"encoding/json"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
)

var _ address.Locator = (*Driver)(nil)

// Locate tells a host where the jobs of a queue are. It is not for applications.
func (d *Driver) Locate(b core.Binding) address.Location {
	return address.Location{Server: dbOf(d).Address + "/" + dbOf(d).Schema, DeadLetters: b.Queue}
}

// OptionsAt lets a host reach the jobs at an earlier result of Locate. It is not for applications.
func (d *Driver) OptionsAt(b core.Binding, _ json.RawMessage, _ bool) (any, error) {
	return b.Options, nil
}
