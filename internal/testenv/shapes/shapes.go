// Package shapes names the kinds of brokers in drivertest.Shapes.
package shapes

import (
	"slices"

	"github.com/goconsumer/consumer/core/drivertest"
)

// UpperBound counts lost connections as crashes.
func UpperBound() drivertest.Shape { return named("upper bound") }

// InPlace redelivers the same body for a retry.
func InPlace() drivertest.Shape { return named("in place") }

// Leased is InPlace with leases that the engine renews.
func Leased() drivertest.Shape { return named("leased") }

// Lanes has partitions.
func Lanes() drivertest.Shape { return named("lanes") }

func named(name string) drivertest.Shape {
	all := drivertest.Shapes()
	return all[slices.IndexFunc(all, func(s drivertest.Shape) bool { return s.Name == name })]
}
