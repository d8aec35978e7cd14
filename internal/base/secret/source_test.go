package secret

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type readFunc = func(context.Context) (string, error)

// scripted has a password function that a test can replace.
type scripted struct {
	*Credentials
	t     *testing.T
	read  atomic.Value
	calls atomic.Int64
	log   strings.Builder
}

func withScript(t *testing.T, test func(s *scripted)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scripted{t: t}
		s.Credentials = FromFunc(func(ctx context.Context) (string, error) {
			s.calls.Add(1)
			return s.read.Load().(readFunc)(ctx)
		})
		s.logger = slog.New(slog.NewTextHandler(&s.log, nil))
		test(s)
		<-time.After(24 * time.Hour) // Every read ends.
	})
}

// answer makes the function take some time, and ignore its context.
func (s *scripted) answer(password string, after time.Duration) {
	s.read.Store(func(context.Context) (string, error) {
		<-time.After(after)
		return password, nil
	})
}

func (s *scripted) want(password string, after time.Duration) {
	s.t.Helper()
	began := time.Now()
	got, err := s.Password(s.t.Context(), "")
	if got != password || (err != nil) != (password == "") || time.Since(began) != after {
		s.t.Errorf("got %q, %v after %s, want %q after %s", got, err, time.Since(began), password, after)
	}
}

func (s *scripted) wantCalls(n int64) {
	s.t.Helper()
	synctest.Wait()
	if got := s.calls.Load(); got != n {
		s.t.Errorf("%d calls, want %d", got, n)
	}
}

// wantFailure starts no read, unlike Failures. An empty part expects no failure.
func wantFailure(t *testing.T, c *Credentials, part string) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	got := ""
	for _, failure := range c.failing {
		got += failure
	}
	if !strings.Contains(got, part) || (got == "") != (part == "") || strings.Contains(got, "canary") {
		t.Errorf("the failures are %q, want %q", got, part)
	}
}

func TestABurstOfConnectionsSharesOneRead(t *testing.T) {
	withScript(t, func(s *scripted) {
		s.answer("one", patience+time.Second)
		var burst sync.WaitGroup
		for range 50 {
			burst.Go(func() { s.want("one", patience+time.Second) })
		}
		burst.Wait()
		s.wantCalls(1)
		s.answer("two", time.Second)
		s.want("two", time.Second)
	})
}

func TestAFailingSourceLeavesTheLastGoodValueAndIsReportedUntilItIsRepaired(t *testing.T) {
	for says, read := range map[string]readFunc{
		"vault is sealed": func(context.Context) (string, error) { return "half", errors.New("https://a:canary@vault is sealed") },
		"is empty":        func(context.Context) (string, error) { return "", nil },
		"panic":           func(context.Context) (string, error) { panic("canary") },
	} {
		withScript(t, func(s *scripted) {
			s.answer("one", 0)
			s.want("one", 0)
			s.read.Store(read)
			s.want("one", 0)
			s.want("one", 0)
			wantFailure(s.t, s.Credentials, says)

			s.answer("two", 0)
			if got := Failures(HeldBy(struct{ Holder }{Hold(s.Credentials)})); len(got) != 1 || Failures(HeldBy("another driver")) != nil {
				s.t.Errorf("the failures are %q", got)
			}
			s.wantCalls(4)
			wantFailure(s.t, s.Credentials, "")
			log := s.log.String()
			if strings.Count(log, "credentials.failed") != 1 || strings.Count(log, "credentials.recovered") != 1 {
				s.t.Errorf("the log is %s", log)
			}
		})
	}
}

func TestAHangingSourceDelaysConnectionsOnlyOnce(t *testing.T) {
	withScript(t, func(s *scripted) {
		s.answer("one", 0)
		s.want("one", 0)
		s.read.Store(func(ctx context.Context) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		s.want("one", patience)
		s.want("one", 0)
		<-time.After(timeLimit)
		wantFailure(s.t, s.Credentials, "no answer within 10s")
		s.want("one", 0)
		s.wantCalls(3)
	})
}

func TestAReadThatIgnoresTheTimeLimitIsReportedAndNotRepeated(t *testing.T) {
	withScript(t, func(s *scripted) {
		s.answer("late", time.Hour)
		s.want("", timeLimit)
		s.want("", 0)
		wantFailure(s.t, s.Credentials, "no answer")
		s.wantCalls(1)
		<-time.After(time.Hour)
		s.want("late", patience)
	})
}

func TestASlowSourceLeavesAConnectionHalfOfItsTime(t *testing.T) {
	withScript(t, func(s *scripted) {
		s.answer("one", 2*time.Second)
		for _, want := range []string{"", "one"} {
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
			got, err := s.Password(ctx, "")
			if got != want || !errors.Is(err, ctx.Err()) {
				s.t.Errorf("got %q, %v with the context at %v", got, err, ctx.Err())
			}
			cancel()
			<-time.After(time.Minute)
		}
	})
}

func TestAResultIsReusedForLongerThanAFailure(t *testing.T) {
	withScript(t, func(s *scripted) {
		sourcesOf(s.Credentials).password.reuse = commandReuse
		s.answer("", 0)
		s.want("", 0)
		s.answer("one", 0)
		s.want("", 0)
		<-time.After(retryPause)
		s.want("one", 0)
		s.answer("two", 0)
		<-time.After(commandReuse - 1)
		s.want("one", 0)
		<-time.After(1)
		s.want("two", 0)
	})
}
