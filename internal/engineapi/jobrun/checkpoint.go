package jobrun

// CheckpointEnd says what a job needs of its CheckpointEntry after a delivery.
type CheckpointEnd uint8

const (
	// CheckpointNeeded means that the broker may lack the checkpoint, so a pending write is still made.
	CheckpointNeeded CheckpointEnd = iota
	// CheckpointInEnvelope means that the broker has it. A pending write is dropped, because it could
	// arrive after the job has ended.
	CheckpointInEnvelope
	// CheckpointObsolete means that the job has ended. The stored checkpoint is deleted soon.
	CheckpointObsolete
)
