package workflow

// States returns all states of a workflow.
func States() []State { return []State{Running, Succeeded, Failed, Cancelled} }

// StepStates returns all states of a step.
func StepStates() []StepState {
	return []StepState{StepWaiting, StepQueued, StepRunning, StepSucceeded, StepFailed, StepSkipped, StepCancelled}
}

func addSteps(c *Counts, state StepState, n int) {
	c.Total += n
	switch state {
	case StepWaiting:
		c.Waiting += n
	case StepQueued:
		c.Queued += n
	case StepRunning:
		c.Running += n
	case StepSucceeded:
		c.Succeeded += n
	case StepFailed:
		c.Failed += n
	case StepSkipped:
		c.Skipped += n
	case StepCancelled:
		c.Cancelled += n
	}
}

// Graph is a workflow for drawing. More than 8 steps of the same shape are one node.
type Graph struct {
	Nodes   []Node `json:"nodes"`
	Edges   []Edge `json:"edges"`
	Omitted int    `json:"omitted,omitempty" doc:"Steps that are left out, because a graph has at most 300 nodes."`
}

// Node is one step, or several that have the same process, type, condition and kind of needs.
type Node struct {
	ID      int    `json:"id"`
	Name    string `json:"name" doc:"Of its first step."`
	Process string `json:"process"`
	Type    string `json:"type"`
	When    When   `json:"when" enum:"succeeded,always,failed"`
	Counts  Counts `json:"counts"`
}

// Edge says that the steps of one node wait for those of another.
type Edge struct {
	From  int  `json:"from"`
	To    int  `json:"to"`
	Added bool `json:"added,omitempty" doc:"From added the steps of To while it ran."`
}
