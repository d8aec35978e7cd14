package consumertest_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

// counting returns a handler that appends the numbers up to 3 to done, with a checkpoint after each.
func counting(done *[]int) func(*consumer.Worker) {
	return handling(func(ctx context.Context, _ order) error {
		next, err := consumer.LoadCheckpoint[int](ctx)
		for ; next < 3 && err == nil; next++ {
			*done = append(*done, next)
			err = consumer.SaveCheckpoint(ctx, next+1)
		}
		return err
	})
}

func TestResumeGivesTheHandlerACheckpoint(t *testing.T) {
	var done []int
	result := consumertest.Resume(t, counting(&done), closeOrder, order{}, 2)
	if !slices.Equal(done, []int{2}) || string(result.Checkpoint) != "3" {
		t.Errorf("the handler did %v and saved %s: %s", done, result.Checkpoint, result)
	}
}

func TestRunInterruptedYieldsAtEveryCheckpoint(t *testing.T) {
	var done []int
	result := consumertest.RunInterrupted(t, counting(&done), closeOrder, order{})
	if !slices.Equal(done, []int{0, 1, 2}) || len(result.Attempts) != 4 || result.Attempts[0].Outcome != consumertest.Yielded {
		t.Errorf("the handler did %v: %s", done, result)
	}
}

func TestCheckpointOfAnotherTypeWaitsForADeployAndIsNotQuoted(t *testing.T) {
	result := consumertest.Resume(t, counting(new([]int)), closeOrder, order{}, 4711.5)
	if result.Outcome != consumertest.Dead || result.Attempts[0].Outcome != consumertest.Deferred || strings.Contains(result.Err.Error(), "4711") {
		t.Errorf("got %s", result)
	}
}

func TestValueWithoutJSONKeepsThePreviousCheckpoint(t *testing.T) {
	result := consumertest.Run(t, handling(func(ctx context.Context, _ order) error {
		_ = consumer.SaveCheckpoint(ctx, map[string]any{"id": uint64(1<<64 - 1)})
		err := consumer.SaveCheckpoint(ctx, func() {})
		loaded, _ := consumer.LoadCheckpoint[any](ctx)
		return consumer.Fail(errors.Join(io.EOF, err, consumer.SaveCheckpoint(ctx, loaded)))
	}), closeOrder, order{})
	if !errors.Is(result.Err, consumer.ErrInvalidCheckpoint) || string(result.Checkpoint) != `{"id":18446744073709551615}` {
		t.Errorf("the checkpoint is %s: %s", result.Checkpoint, result)
	}
}
