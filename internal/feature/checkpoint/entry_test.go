package checkpoint

import (
	"log/slog"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func TestADelayedWriteDoesNotFollowTheRemovalOfItsJob(t *testing.T) {
	w := newSaver(closedWriter(t), nil, slog.New(slog.DiscardHandler))
	now := time.Now()
	run := func(key string, start time.Duration, end jobrun.CheckpointEnd) *entry {
		e := &entry{saver: w, key: key, started: now.Add(start), mayExist: true}
		e.Put(core.StoredCheckpoint{Checkpoint: core.Checkpoint{Saves: 1}})
		e.Close(end)
		return e
	}
	earlier := run("job", 0, jobrun.CheckpointNeeded)
	run("job", time.Second, jobrun.CheckpointObsolete)
	run("job", 2*time.Second, jobrun.CheckpointNeeded) // an equal message
	run("other", 0, jobrun.CheckpointNeeded)

	ended, changed := w.takePending()
	if len(ended) != 1 || len(changed) != 2 {
		t.Fatalf("%d removals and %d writes, want 1 and 2", len(ended), len(changed))
	}
	if changed[0] == earlier || changed[1] == earlier {
		t.Error("the earlier run's write creates the record again")
	}
}
