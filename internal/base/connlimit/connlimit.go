// Package connlimit describes how close a server is to its limit of connections.
package connlimit

import (
	"context"
	"fmt"
)

// scarcePercent leaves room for the further hosts of a rolling deploy.
const scarcePercent = 80

// Usage is the state of the limit that leaves the fewest connections. Its zero value means that the server does not tell.
type Usage struct {
	Setting       string
	Allowed, Used int
	// Ours counts the connections of all programs like this one. It is 0 if the server cannot tell them apart.
	Ours int
}

// IsScarce reports whether an operator should act.
func (u Usage) IsScarce() bool { return u.Allowed > 0 && 100*u.Used >= scarcePercent*u.Allowed }

func (u Usage) String() string {
	return fmt.Sprintf("%s allows %d connections, %d are open", u.Setting, u.Allowed, u.Used)
}

// Gauge lets the driver that embeds it report on connections, without adding to that driver's exported methods.
type Gauge struct{ meter Meter }

// Meter is what a Gauge holds.
type Meter interface {
	// Usage asks the server. A new driver then takes at most half of the free connections for a burst of calls.
	Usage(ctx context.Context) (Usage, error)
	// Refusal returns the server's error if it turns a new connection away for its limit.
	Refusal(ctx context.Context) error
	// Open counts the connections of this OS process.
	Open() int
}

// NewGauge returns the value to embed.
func NewGauge(meter Meter) Gauge { return Gauge{meter} }

func (g Gauge) connectionMeter() Meter { return g.meter }

// MeterOf returns nil unless a driver embeds a Gauge.
func MeterOf(driver any) Meter {
	gauge, embeds := driver.(interface{ connectionMeter() Meter })
	if !embeds {
		return nil
	}
	return gauge.connectionMeter()
}
