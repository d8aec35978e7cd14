package recordstore

import "github.com/goconsumer/consumer/core"

// Carried are the records of one publish. A driver on the store's server writes them in the request that has the jobs,
// which saves a round trip. They cover only new job ids, and the tracker writes the other records afterwards.
type Carried interface {
	// Store returns the store that the records belong in.
	Store() Backend
	// Changes returns the new entries for some of the publish's messages.
	Changes(msgs []core.Message) []Change
	// Mark tells the tracker what the request has done to the entry of an id.
	Mark(id string, result CarryResult)

	// MayPipeline reports whether the records may follow their jobs in a request that is no transaction.
	MayPipeline() bool
	// NotePipeline takes the result of each such request, with or without records.
	NotePipeline(isPublished bool)
}

// CarryResult is what has become of one carried record.
type CarryResult uint8

// The results of a carried record.
const (
	NotStored        CarryResult = iota
	StoredWithJob                // the broker has confirmed its job
	StoredWithoutJob             // the broker has not
)

// CarriedBy returns the records that travel with the messages of one publish, or nil.
func CarriedBy(msgs []core.Message) Carried {
	if len(msgs) == 0 {
		return nil
	}
	records, _ := msgs[0].Records.(Carried)
	return records
}
