package kafka

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func (w *world) driver() *Driver {
	d, _ := openDriver(w, w.server, w.options)
	return d
}

// apply creates the topics and returns a driver.
func (w *world) apply() *Driver {
	w.Helper()
	d := w.driver()
	if err := d.ApplyTopology(w.Context(), w.binding()); err != nil {
		w.Fatal(err)
	}
	return d
}

// failures returns the errors and data-loss findings of Diagnose, one per line.
func failures(t *testing.T, d *Driver, b core.Binding) (text string) {
	t.Helper()
	findings, err := d.Diagnose(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Severity != transport.SeverityOK && (f.Consequence == "" || f.Fix == "") {
			t.Errorf("incomplete finding: %+v", f)
		}
		if f.Severity == transport.SeverityError || f.Severity == transport.SeverityDataLoss {
			text += fmt.Sprintln(f.Check, f.Severity, f.Message)
		}
	}
	return text
}

func TestDiagnoseFindsMisconfigurations(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Declare: DeclarePassive})
	top := w.topology()
	if got := failures(t, w.driver(), w.binding()); !strings.Contains(got, "topics error missing topics: "+top.Dead()) {
		t.Errorf("without topics: %s", got)
	}
	d := w.apply()
	if got := failures(t, d, w.binding()); got != "" {
		t.Errorf("healthy topics: %s", got)
	}
	for _, c := range []struct{ topic, config, value, want string }{
		{top.Dead(), "retention.ms", "60000", "retention data_loss"},
		{top.Topic, "retention.bytes", "1000000", "retention data_loss"},
		{top.Topic, "cleanup.policy", "compact", "compaction data_loss"},
		{top.DeadState(), "cleanup.policy", "delete", "compaction error"},
	} {
		w.server.SetTopicConfig(t, c.topic, c.config, c.value)
		want := fmt.Sprintf("%s topic %s has %s=%s", c.want, c.topic, c.config, c.value)
		eventually(t, want, func() bool { return strings.Contains(failures(t, d, w.binding()), want) })
	}
}

func TestDiagnoseNamesMissingPermissions(t *testing.T) {
	t.Parallel()
	allow := func(resource kmsg.ACLResourceType, op kmsg.ACLOperation) kfake.ACL {
		return kfake.ACL{Resource: resource, Name: "*", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: op, Allow: true}
	}
	addr := fake(t, kfake.EnableSASL(), kfake.EnableACLs(), kfake.SeedTopics(1, "orders"), kfake.User("PLAIN", "u", "p",
		allow(kmsg.ACLResourceTypeTopic, kmsg.ACLOperationWrite), allow(kmsg.ACLResourceTypeGroup, kmsg.ACLOperationRead)))
	if got := failures(t, driverAt(t, "kafka://u:p@"+addr, Options{}), ordersBinding()); !strings.Contains(got, "lacks READ on topic orders") {
		t.Errorf("got %s", got)
	}
}

func TestRisksFollowBacklogAgeAndConfigChanges(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	d, notices := w.driver(), &ear{}
	d.riskInterval = 200 * time.Millisecond
	const age = 5 * 24 * time.Hour // of the default 7 days
	w.produce(&kgo.Record{Topic: w.topic, Value: []byte(job("old")), Timestamp: time.Now().Add(-age)})
	w.push(0, job("new"))
	s, err := d.OpenSource(t.Context(), w.binding(), notices)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close(s)
	await := func(text string) {
		eventually(t, "the risk "+text, func() bool {
			risks, _ := notices.risks.Load(topics.CheckRetention)
			return strings.Contains(fmt.Sprint(risks), text)
		})
	}
	await("the oldest unfinished job in topic " + w.topic + " is 120h")
	if stats, err := d.Inspect(t.Context(), w.binding()); err != nil || stats.OldestSeconds == nil || math.Abs(*stats.OldestSeconds-age.Seconds()) > 600 {
		t.Errorf("stats: %+v, %v", stats, err)
	}
	w.done(s, w.receive(s, 1)...)
	await("[]")
	w.server.SetTopicConfig(t, w.topology().Due(), "retention.ms", "1000")
	await("--topic " + w.topology().Due() + " --add-config retention.ms=-1")
}

func TestStartLatestLogsTheSkippedRecords(t *testing.T) {
	t.Parallel()
	for _, mode := range []Mode{ModeGroup, ModeShare} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 2, Options{Start: StartLatest, Mode: mode})
			if mode == ModeShare {
				needShareGroups(t, w.raw)
			}
			w.push(0, jobs(3)...)
			w.push(1, jobs(4)...)
			w.openSource(&ear{})
			if !w.log.has("WARN", "kafka.skipped", "skipped=7 ") {
				t.Error("no warning about 7 skipped records")
			}
		})
	}
}

func TestTopologyOfATemporaryQueue(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	d := w.apply()
	b, remove, err := d.TemporaryQueue(w.binding(), w.server.Name(t))
	if err != nil {
		t.Fatal(err)
	}
	await := func(b core.Binding, state transport.ObjectState, n int) {
		eventually(t, fmt.Sprint(n, " topics are ", state), func() bool {
			objects, _ := d.DiffTopology(t.Context(), b)
			return len(slices.DeleteFunc(objects, func(o transport.Object) bool { return o.State != state })) == n
		})
	}
	await(b, transport.ObjectMissing, 5)
	if err := d.ApplyTopology(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	await(b, transport.ObjectOK, 5)
	w.server.SetTopicConfig(t, b.Queue, "cleanup.policy", "compact")
	await(b, transport.ObjectDifferent, 1)
	if err := remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	await(b, transport.ObjectMissing, 5)
	await(w.binding(), transport.ObjectOK, 5)
}
