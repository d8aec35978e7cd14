// Package orderrules says which settings of order and fairness exclude each other. The config loader applies
// the rules to a kind of transport, and the engine to the capabilities of a driver.
package orderrules

import "fmt"

// Settings are those of one process.
type Settings struct {
	Ordering string
	// StrictRetries is the user's retry_order, if that makes later jobs wait.
	StrictRetries                        string
	HasFairBy, HasOrderBy, HasPriorities bool
	// IsKeyed means that the transport has keyed queues.
	IsKeyed bool
}

// Conflict is a setting that a process cannot have.
type Conflict struct {
	// Text continues a sentence that starts with Key.
	Key, Text string
	// IsUnsupported means that another transport would take the setting.
	IsUnsupported bool
}

// Check returns the first conflict, or nil.
func Check(s Settings, transport string) *Conflict {
	switch {
	case s.HasFairBy && !s.IsKeyed:
		return &Conflict{Key: "fair_by", IsUnsupported: true, Text: "is not supported on " + transport + ", which delivers in the order of arrival: " +
			"use a PostgreSQL or Redis transport, a concurrency_limit with by, or a process of its own for a busy tenant"}
	case s.HasOrderBy && !s.IsKeyed:
		return &Conflict{Key: "order_by", IsUnsupported: true, Text: "is not supported on " + transport + ", where a message's place is fixed when it is published: " +
			"use a PostgreSQL or Redis transport, or on Kafka publish each job with its key"}
	case s.HasOrderBy && s.Ordering != "key":
		return &Conflict{Key: "order_by", Text: "has no effect with ordering: " + s.Ordering + ": set ordering to key, or leave order_by out"}
	case s.HasFairBy && s.Ordering != "none":
		return &Conflict{Key: "fair_by", Text: "cannot be combined with an ordering, whose keys take turns already: remove one of them"}
	case s.StrictRetries != "" && s.Ordering != "key" && s.Ordering != "partition":
		return &Conflict{Key: "retry_order", Text: fmt.Sprintf("cannot be %s with ordering: %s: set ordering to key, or leave retry_order out", s.StrictRetries, s.Ordering)}
	case s.IsKeyed && s.Ordering == "key" && s.HasPriorities:
		return &Conflict{Key: "priority", Text: "cannot be levels with ordering: key, because an urgent job would overtake the earlier jobs of its key: remove one of them"}
	}
	return nil
}
