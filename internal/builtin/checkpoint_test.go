package builtin_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// resumed returns the context of a run that starts from the checkpoint "old".
func resumed(t *testing.T) context.Context {
	return core.WithForegroundCheckpoint(t.Context(), core.Checkpoint{Value: []byte(`"old"`), Saves: 1})
}

func wantCheckpoint(ctx context.Context, t *testing.T, want string) {
	t.Helper()
	got, err := jobrun.LoadCheckpoint(ctx)
	if string(got) != want || err != nil {
		t.Errorf("the checkpoint is %.80s, want %.80s: %v", got, want, err)
	}
}

func TestReplySavesItsCheckpoint(t *testing.T) {
	t.Parallel()
	const value = `{"id": 9007199254740993,"a":[{}]}`
	largest := `"` + strings.Repeat("x", bounds.MaxCheckpointSize-2) + `"`
	retry := outcome{core.StatusRetry, policyDelay, ""}
	for name, c := range map[string]struct {
		members string
		want    outcome
		saved   string
	}{
		"retry":                     {`"status":"RETRY","checkpoint":` + value, retry, value},
		"deferral":                  {`"checkpoint":2,"status":"DEFER","retryAfterMs":5`, outcome{core.StatusDefer, 5 * time.Millisecond, ""}, "2"},
		"failure":                   {`"status":"FAIL","checkpoint":2`, outcome{core.StatusFail, policyDelay, ""}, "2"},
		"success":                   {`"status":"SUCCESS","checkpoint":2,"continue":true`, outcome{core.StatusSuccess, policyDelay, ""}, `"old"`},
		"no checkpoint":             {`"status":"RETRY"`, retry, `"old"`},
		"null":                      {`"status":"RETRY","checkpoint":null`, retry, ""},
		"the largest":               {`"status":"RETRY","checkpoint":` + largest, retry, largest},
		"too large":                 {`"status":"RETRY","continue":true,"checkpoint":"x` + largest[1:], retry, `"old"`},
		"continue later":            {`"status":"RETRY","continue":true,"retryAfterMs":5,"checkpoint":2`, outcome{core.StatusDefer, 5 * time.Millisecond, ""}, "2"},
		"continue without any gain": {`"status":"RETRY","continue":true,"checkpoint":"old"`, outcome{core.StatusDefer, policyDelay, ""}, `"old"`},
	} {
		reply := "{" + c.members + "}"
		for kind, open := range map[string]func(*testing.T) core.Handler{
			"command": func(*testing.T) core.Handler { return shell("echo '" + reply + "'") },
			"HTTP": func(t *testing.T) core.Handler {
				return serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, reply) })
			},
		} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				ctx := resumed(t)
				err := open(t)(ctx, decode(t, envelope))
				check(t, err, c.want)
				wantCheckpoint(ctx, t, c.saved)
				if errors.Is(err, jobrun.ErrInvalidCheckpoint) != (name == "too large") {
					t.Errorf("the result is %v", err)
				}
			})
		}
	}
}

func TestEndpointThatContinuesFindsItsCheckpointInTheNextEnvelope(t *testing.T) {
	t.Parallel()
	received := make(chan string, 4)
	handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received <- r.Header.Get("X-Job-Checkpoints") + " " + string(decode(t, string(body)).Checkpoint().Value)
		if len(received) < 3 {
			fmt.Fprintf(w, `{"status":"RETRY","continue":true,"checkpoint":[%d]}`, len(received))
		}
	})
	err := handler(resumed(t), decode(t, envelope))
	got := []string{<-received, <-received, <-received}
	if err != nil || !slices.Equal(got, []string{`1 "old"`, `1 [1]`, `1 [2]`}) {
		t.Errorf("the endpoint received %q, and the result is %v", got, err)
	}
}

// stepOfFailingStore can be described only once.
type stepOfFailingStore struct {
	stepctx.Step
	isDown bool
}

func (s *stepOfFailingStore) Describe(_ context.Context, job *core.Job) (*core.Job, error) {
	if s.isDown {
		return nil, core.ErrUnavailable
	}
	s.isDown = true
	return job, nil
}

func (*stepOfFailingStore) BeforeCheckpoint(context.Context, json.RawMessage, []string) ([]string, error) {
	return nil, nil
}

func TestStepContinuesWhileItsStoreIsDown(t *testing.T) {
	t.Parallel()
	ctx := context.WithValue(resumed(t), stepctx.Key{}, &stepOfFailingStore{})
	handler := shell(`grep -q '"old"' && echo '{"status":"RETRY","continue":true,"checkpoint":2}'; exit 0`)
	err := handler(ctx, decode(t, envelope))
	if err != nil {
		t.Error(err)
	}
	wantCheckpoint(ctx, t, "2")
}

func TestWorkerLoadsAndSavesDuringARun(t *testing.T) {
	t.Parallel()
	p := startPool(t, builtin.WorkerConfig{}, multiplexed(`*steps*)
		ask() { say '"run":'$run',"request":'"$1"; read -r answer <&3; answers="$answers$answer"; }
		ask 1
		ask '2,"checkpoint":[9007199254740993]'
		ask '3,"checkpoint":"'$(head -c 70000 /dev/zero | tr '\0' x)'"'
		ask 4
		reply $run FAIL "$(echo "$answers" | tr -d '"' | sed 's/run:[0-9]*,//g; s/checkpoint: [^}]*/checkpoint/')";;`))
	ctx := resumed(t)
	const want = "{answer:1,checkpoint:old}{answer:2}{answer:3,error:invalid checkpoint}{answer:4,checkpoint:[9007199254740993]}"
	check(t, p.run(ctx, `["steps"]`), outcome{core.StatusFail, policyDelay, want})
	wantCheckpoint(ctx, t, "[9007199254740993]")
}
