package offsets

// logIDsMark starts the Owner of a partition whose job ids include message.HeaderLog. The format has no other
// place for it that release 0.4.0 could read.
const logIDsMark = "ids2"

// WithLogIDs returns an owner that has this mark.
func WithLogIDs(owner [8]byte) [8]byte {
	copy(owner[:], logIDsMark)
	return owner
}

// HasPositionIDs reports whether jobs have run with ids that depend on their position alone. The commit for
// kafka.start has neither an owner nor a topic id.
func (m *Metadata) HasPositionIDs() bool {
	hasRun := m.Owner != [8]byte{} || m.TopicID != [16]byte{}
	return hasRun && m.Owner != WithLogIDs(m.Owner)
}
