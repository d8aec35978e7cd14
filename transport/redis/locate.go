package redis

import (
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/address"
)

var _ address.Locator = (*Driver)(nil)

// storedLayout has the options that decide where a queue's jobs are. The state store keeps it, so its names must stay.
type storedLayout struct {
	Prefix     string
	KeyStyle   KeyStyle
	Keys       Keys
	DeadPrefix string
}

// Locate tells a host where the jobs of b are. It is not for applications.
func (d *Driver) Locate(b core.Binding) address.Location {
	o, _ := d.optionsOf(b) // The users of the binding report an error.
	layout := storedLayout{
		Prefix:     o.Prefix,
		KeyStyle:   o.KeyStyle,
		Keys:       o.Keys,
		DeadPrefix: o.DeadPrefix,
	}
	keys := newKeys(b, o)
	server := d.pool.Endpoint
	location := address.Location{Server: fmt.Sprintf("%s/%d", server, server.Options.DB), DeadLetters: keys.Dead, Layout: layout}
	if keys.Ready != newKeys(b, Options{}.withDefaults()).Ready {
		location.Group = keys.Ready
	}
	return location
}

// OptionsAt lets a host reach the jobs at an earlier result of Locate. It is not for applications.
func (d *Driver) OptionsAt(b core.Binding, stored json.RawMessage, _ bool) (any, error) {
	o, err := core.OptionsOf(b, d.options)
	if err != nil {
		return nil, err
	}
	var layout storedLayout
	err = json.Unmarshal(stored, &layout)
	o.Prefix = layout.Prefix
	o.KeyStyle = layout.KeyStyle
	o.Keys = layout.Keys
	o.DeadPrefix = layout.DeadPrefix
	return o, err
}
