package jobrun

import "context"

// CrashWitness tells crashes from lost connections, for a source whose Delivery.Found counts both. Hosts leave
// word in a shared store when they take a message and when they give it up, which a crashed host never does.
// It must be safe for concurrent use.
type CrashWitness interface {
	// Take records that this OS process holds redelivered messages, and lowers their Crashes to the number of
	// earlier holders that did not give them up. It limits its own run time.
	Take(context.Context, []*Custody)
	// GiveUp records that this OS process has survived a message: one that Take has seen, or a first delivery
	// that was lost. isGone means that the message will not be delivered again. It must not block.
	GiveUp(c *Custody, isGone bool)
}

// Custody is one OS process's hold on a message.
type Custody struct {
	// Message is equal for all deliveries of the message.
	Message string
	// Crashes starts as Delivery.Found.
	Crashes int
	// Tolerated is the highest value of Crashes that has no consequence for the job.
	Tolerated int
	// Value belongs to the witness. It is nil if Take has not seen the message.
	Value any
}
