package core

// phase says which part of the engine owns a task. Only the owner may change the task, and it
// gives the task up by passing it on. docs/internals/engine.md names the goroutine of each phase.
type phase int32

const (
	phaseReceived   phase = iota // the fetcher decodes it
	phaseSequenced               // the sequencer keeps it behind an earlier job of its key
	phasePending                 // the admitter has yet to present it to the stages
	phaseAdmitting               // the admitter presents it to the stages
	phaseWaiting                 // the admitter keeps it, because a stage or a pool has refused it
	phaseIsolating               // the isolator keeps it until nothing else is in flight
	phaseBatched                 // the batcher keeps it until its bulk call starts
	phaseQueued                  // the runner keeps it until a slot is free
	phaseRunning                 // a worker of the runner has it
	phaseCompleting              // the completer shows its decision to the stages
	phaseSettling                // the settler passes its decision to the broker
	phaseGone                    // it has left the engine
)

// phaseSet has one bit for each phase.
type phaseSet uint16

func (s phaseSet) has(p phase) bool { return s&(1<<p) != 0 }

const (
	// afterAdmission are the phases of a job that may start.
	afterAdmission phaseSet = 1<<phaseIsolating | 1<<phaseBatched | 1<<phaseQueued

	// runnable are the phases of a job that runs, or needs only a slot to do so.
	runnable = 1<<phaseReceived | 1<<phasePending | 1<<phaseAdmitting | afterAdmission | 1<<phaseRunning
)

// nextPhases lists the phases that may follow each one.
var nextPhases = [phaseGone + 1]phaseSet{
	phaseReceived:   1<<phaseSequenced | 1<<phasePending | afterAdmission | 1<<phaseCompleting,
	phaseSequenced:  1<<phaseSequenced | 1<<phasePending | afterAdmission | 1<<phaseCompleting,
	phasePending:    1<<phaseAdmitting | 1<<phaseCompleting,
	phaseAdmitting:  1<<phaseSequenced | 1<<phasePending | 1<<phaseWaiting | afterAdmission | 1<<phaseCompleting,
	phaseWaiting:    1<<phasePending | 1<<phaseAdmitting | 1<<phaseCompleting,
	phaseIsolating:  1<<phasePending | 1<<phaseQueued | 1<<phaseCompleting,
	phaseBatched:    1<<phaseRunning | 1<<phaseCompleting,
	phaseQueued:     1<<phaseRunning | 1<<phaseCompleting,
	phaseRunning:    1<<phasePending | 1<<phaseCompleting,
	phaseCompleting: 1 << phaseSettling,
	phaseSettling:   1<<phaseCompleting | 1<<phaseGone,
}

func (t *task) phase() phase { return phase(t.currentPhase.Load()) }

// moveTo is called by the part that takes a task over. It keeps the count of the lane's runnable
// jobs, and may be called under any lock.
func (t *task) moveTo(next phase) {
	previous := phase(t.currentPhase.Swap(int32(next)))
	if !nextPhases[previous].has(next) {
		t.settings.Logger.Error("engine.defect", "process", t.settings.Binding.Process, "job_id", t.id(), "phase", previous, "next_phase", next)
	}
	if t.lane != nil && runnable.has(previous) != runnable.has(next) {
		t.lane.setRunnable(runnable.has(next))
	}
}

func moveAll(tasks []*task, next phase) {
	for _, t := range tasks {
		t.moveTo(next)
	}
}
