package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// TestWhatIsFinishedIsDeletedFromTheRetryTopics: else it would run again once the brokers have
// forgotten the group.
func TestWhatIsFinishedIsDeletedFromTheRetryTopics(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, job("a"), job("b"))
	s, _, _ := w.open()
	ds := w.receive(s, 2)
	w.mustSettle(s, core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(job("a"))}, core.Settlement{D: ds[1], Verdict: core.VerdictRetry, Next: []byte(job("b"))})
	w.done(s, w.receive(s, 2)[:1]...) // the other one stays
	w.close(s)
	left := w.server.Records(t, w.topology().Due())
	if len(left) != 1 {
		t.Errorf("%d records are left of two, one of which is finished", len(left))
	}
}

// TestWhatIsInARetryTopicThatWasMadeAgainIsNotTrimmed: the commits are of what was there before.
func TestWhatIsInARetryTopicThatWasMadeAgainIsNotTrimmed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	s, _, _ := w.open()
	due := w.topology().Due()
	before, err := w.admin.ListTopics(t.Context(), due)
	if err != nil {
		t.Fatal(err)
	}
	w.deleteTopic(due)
	if _, err := w.admin.CreateTopic(t.Context(), 1, 1, nil, due); err != nil {
		t.Fatal(err)
	}
	w.produceAnew(&kgo.Record{Topic: due, Value: []byte(job("new"))})
	s.mu.Lock()
	s.retries.spent = map[*partition]int64{{topic: due, topicID: before[due].ID}: 1}
	s.mu.Unlock()
	s.retries.trim(t.Context())
	if n := len(w.server.Records(t, due)); n != 1 {
		t.Errorf("%d records are in it, want the one that has not run", n)
	}
}

// TestACommitFromBeforeALogWasCutTrimsNothing: what is there now has not run.
func TestACommitFromBeforeALogWasCutTrimsNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	s, _, _ := w.open()
	cut := newPartition(s.retries, w.topology().Due(), 0)
	cut.gone = true
	_ = s.retries.book(map[string]map[int32]*snapshot{cut.topic: {cut.number: {part: cut, offset: kgo.EpochOffset{Offset: 7}}}}, nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, has := s.retries.spent[cut]; has {
		t.Errorf("what lies below %d is to be deleted", at)
	}
}
