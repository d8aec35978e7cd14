package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func jobWithKeys(t testing.TB) *core.Job {
	job, err := core.Decode([]byte(`{"jobType":"t","meta":{"tenantId":7,"a.b":"flat","event":{"subject":"s"},"partitionKey":"own"},
	"payload":{"args":[9007199254740993,"\u00e9"],"a.b":true,"none":null,"empty":"","uuid":{"hex": "a b"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func TestKeyComesFromTheTypeTheMetaOrThePayload(t *testing.T) {
	t.Parallel()
	job := jobWithKeys(t)
	for by, want := range map[string]string{
		"": "", "type": "t", "tenantId": "7", "meta.tenantId": "7", "meta.a.b": "flat", "meta.event.subject": "s", "meta.type": "",
		"payload.args.0": "9007199254740993", "body.args[1]": "é", `payload.a\.b`: "true", "payload.uuid": `{"hex":"a b"}`,
		"payload": "", "payload.": "", "payload.args.2": "", "payload.args.1.0": "",
		"payload.none | payload.empty | tenantId | type": "7", "meta.absent|type": "t",
	} {
		got := job.KeyBy(by)
		if got != want {
			t.Errorf("%q selects %q, want %q", by, got, want)
		}
	}
	if job.OrderingKeyBy("payload.args.1") != "é" || job.OrderingKeyBy("payload.none") != "own" {
		t.Error("the ordering key is not the selected value, or else meta.partitionKey")
	}
}

func BenchmarkKeyBy(b *testing.B) {
	job := jobWithKeys(b)
	for _, by := range []string{"meta.tenantId", "payload.args.0"} {
		b.Run(by, func(b *testing.B) {
			for b.Loop() {
				job.KeyBy(by)
			}
		})
	}
}

func TestProcessWarnsWhileItsJobsHaveNoKey(t *testing.T) {
	const by = "payload.account"
	for name, setting := range map[string]func(*core.EngineConfig){
		"ordering": orderedByKey,
		"fair_by":  func(c *core.EngineConfig) { c.Binding.FairBy = by },
		"limit":    func(c *core.EngineConfig) { c.Extensions = []core.Extension{{Stage: &core.Stage{By: by}}} },
	} {
		t.Run(name, func(t *testing.T) {
			onBroker(t, drivertest.Shape{Name: "keyed", Keyed: true}, func(s *fixture) {
				s.start(map[string]core.Handler{"job": succeed}, setting)
				wantAfter := func(keyless, warnings int) {
					s.Helper()
					s.pushJobs(keyless, fmt.Sprint(time.Now().Unix()), "job")
					s.pass(11 * time.Minute)
					s.want("warnings", s.logs("key.missing"), warnings)
				}
				wantAfter(50, 1)
				wantAfter(1, 2)
				s.push(`{"jobType":"job","payload":{"account":7},"meta":{"partitionKey":7}}`)
				wantAfter(0, 2)
				wantAfter(50, 2)
				wantAfter(1000, 3)
			})
		})
	}
}

func TestOrderThatABrokerKeepsUnaskedNeedsNoKey(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		s.pushJobs(5, "job", "job")
		s.start(map[string]core.Handler{"job": succeed}, orderedByKey)
		s.pass(time.Minute)
		s.wantLast("job-4", core.OutcomeSuccess)
		s.want("warnings", s.logs("key.missing"), 0)
	})
}
