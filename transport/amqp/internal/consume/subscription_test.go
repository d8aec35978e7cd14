package consume

import "testing"

func TestALaneIsSpentWhenNothingComesAndAllThatCameIsSettled(t *testing.T) {
	t.Parallel()
	lane := &Subscription{idle: make(chan struct{}), last: &Session{Lost: make(chan struct{})}}
	if lane.Drained() {
		t.Error("it is spent while it consumes")
	}
	lane.last.track(1)
	close(lane.idle)
	if lane.Drained() {
		t.Error("it is spent with a job that is not settled: closed now, that would come twice")
	}
	lane.last.ack([]uint64{1})
	if !lane.Drained() {
		t.Error("it is not spent, and stays open for good")
	}
	lane.last.track(2)
	close(lane.last.Lost)
	if !lane.Drained() {
		t.Error("its session has ended, and it is not spent")
	}
}
