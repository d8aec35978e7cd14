package settle

// The operations of settle.lua. Each removes a job from the processing list, and stores its next form in another place.
const (
	opDone       = "d" // stores nothing
	opPushBack   = "r" // at the back of a ready list
	opPushFront  = "b" // at the front of a ready list
	opDelay      = "w" // in the delay set
	opDeadLetter = "x" // in a dead-letter list
	opIsolate    = "i" // in the processing list again

	// In a keyed queue, the next three store the job at the front of its group. The group then waits for the job's delay.

	// opGroupFront does only that.
	opGroupFront = "f"
	// opGroupHold also records the job as the one that its group waits for. The job's id follows the suffix.
	opGroupHold = "h"
	// opGroupBlock is opGroupHold that also lists the key as blocked.
	opGroupBlock = "H"
)

// A suffix of an operation changes the job's crash count, which is stored under the hash of the job's body.
const (
	suffixClearCrashes = "+"
	suffixMoveCrashes  = ">" // to the hash of the next body
)

// argSkipSignal, as the last argument, tells the script not to wake other workers, because this one claims next.
const argSkipSignal = "q"
