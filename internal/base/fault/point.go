// Package fault provides failpoints. Each step of a delivery or of an operator's change has a named
// point, at which a test can kill the program, stall it or fail the step. Points are no-ops unless
// the program is built with the tag faults. CONSUMER_FAULTS then selects the actions; see Parse.
//
// Each points_<domain>.go file declares the points of one domain. A test checks that every declared
// point is used and every used point is declared.
package fault

import "slices"

// Point is the name of one step, domain first: "engine.decoded".
type Point string

// Points lists every declared point.
func Points() []Point {
	return slices.Concat(enginePoints(), changePoints(), redisPoints(), amqpPoints(), kafkaPoints())
}
