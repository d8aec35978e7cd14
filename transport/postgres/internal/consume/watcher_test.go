package consume

import (
	"testing"
	"time"
)

func TestOnlyAQuietWatcherThatListensPollsLessOften(t *testing.T) {
	for _, c := range []struct {
		poll, want  time.Duration
		quietPolls  int64
		isListening bool
	}{
		{poll: 200 * time.Millisecond, quietPolls: 50, isListening: true, want: time.Second},
		{poll: 200 * time.Millisecond, quietPolls: 49, isListening: true, want: 200 * time.Millisecond},
		{poll: 200 * time.Millisecond, quietPolls: 50, want: 200 * time.Millisecond},
		{poll: 20 * time.Millisecond, quietPolls: 50, isListening: true, want: 100 * time.Millisecond},
		{poll: time.Minute, quietPolls: 50, isListening: true, want: time.Minute},
	} {
		var w watcher
		w.isListening.Store(c.isListening)
		w.alertPolls.Store(quietPollsToRelax - c.quietPolls)
		got := w.longestPause([]*Source{{options: Timing{Poll: c.poll}}})
		if got != c.want {
			t.Errorf("%+v: the pause is %s", c, got)
		}
	}
}

func TestAJobStartsNoSeriesOfPollsWhileNotificationsArrive(t *testing.T) {
	for _, c := range []struct{ isListening, wantsSeries bool }{
		{isListening: true},
		{wantsSeries: true},
	} {
		s := &Source{group: NewGroup(nil, nil, nil)}
		w := s.group.watcher
		w.isListening.Store(c.isListening)
		s.active.Store(true)
		s.noteIdle()
		hasSeries, hasOnePoll := len(w.hurried) > 0, !w.requestedAt.IsZero()
		if hasSeries != c.wantsSeries || hasOnePoll == c.wantsSeries {
			t.Errorf("%+v: series = %v, one poll = %v", c, hasSeries, hasOnePoll)
		}
	}
}
