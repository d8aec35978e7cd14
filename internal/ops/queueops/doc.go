// Package queueops reads and rewinds a queue at its broker.
package queueops
