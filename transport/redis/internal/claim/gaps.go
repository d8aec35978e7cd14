package claim

// HasMetGap reports whether the latest claim from a keyed queue, which has returned no job, has only passed
// the places of erased jobs. Further jobs may follow those.
func (r *Receiver) HasMetGap() bool { return !r.turns.isExhausted && !r.consumer.IsLost() }
