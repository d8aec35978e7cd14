// Package drivertest, for plug-in authors, tests drivers against the contract in package core.
//
// # Conformance suite
//
// A driver's test implements Harness for its broker and calls Run:
//
//	func TestConformance(t *testing.T) {
//		drivertest.Run(t, harness{server: startServer(t)})
//	}
//
// Some cases run a core.Engine on the driver; the others call core.Source directly. A case for
// an optional feature runs if the source declares it, and Run fails if a declared feature is
// left untested. Fault cases run if the harness implements the matching interface: Cutter,
// ReplyLoser, Expirer, Freezer or Outage.
//
// # In-memory broker
//
// Memory simulates each kind of broker that the contract supports, with fault injection, and
// works under testing/synctest. The suite is itself tested on it, including with broken
// drivers that it must reject. The tests of core and package coretest also use it.
package drivertest
