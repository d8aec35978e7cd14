package redis

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/transport"
)

func TestDiagnoseFindsMisconfigurations(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		commands string
		options  Options
		want     string // check and severity of the findings above info
	}{
		"healthy":        {commands: "PING"},
		"evicts queues":  {commands: "CONFIG SET maxmemory-policy allkeys-lru", want: "eviction data_loss"},
		"evicts locks":   {commands: "CONFIG SET maxmemory-policy volatile-lru", want: "eviction warning"},
		"no persistence": {commands: "CONFIG SET appendonly no", want: "persistence data_loss"},
		"stranded":       {commands: "LPUSH dq:ready:{orders}:high x", want: "priority warning"},
		"wrong type":     {commands: "SET job:dead:{orders} x", want: "keys error"},
		"expiring list":  {commands: "LPUSH dq:ready:{orders} x; EXPIRE dq:ready:{orders} 999", want: "expiry data_loss"},
		"denied command": {commands: "ACL SETUSER default -lrem", want: "permissions error"},
		"no replica":     {commands: "PING", options: Options{WaitReplicas: 1}, want: "replication error"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, "--appendonly", "yes")
			for command := range strings.SplitSeq(c.commands, ";") {
				var args []any
				for word := range strings.FieldsSeq(command) {
					args = append(args, word)
				}
				if err := w.raw.Do(t.Context(), args...).Err(); err != nil {
					t.Fatal(err)
				}
			}
			before := w.raw.Keys(t.Context(), "*").Val()
			findings, err := w.driver(c.options).Diagnose(t.Context(), binding())
			got := ""
			for _, f := range findings {
				if f.Severity != transport.SeverityOK && f.Consequence != "" && f.Fix != "" {
					got += f.Check + " " + string(f.Severity)
				}
			}
			if err != nil || got != c.want || len(findings) < 7 {
				t.Errorf("got %q, %v, want %q: %+v", got, err, c.want, findings)
			}
			w.wantKeys(before...)
		})
	}
}

func TestRisksFollowChangesWhileRunning(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d, notices := w.driver(Options{}), &recorder{}
	d.riskInterval = 20 * time.Millisecond
	s, err := d.OpenSource(t.Context(), binding(), notices)
	if err != nil {
		t.Fatal(err)
	}
	defer w.close(s.(*source))
	await := func(check string, words ...string) {
		w.eventually(fmt.Sprint(check, words), func() bool {
			latest := map[string]string{}
			for _, event := range notices.of(eventkind.Risks) {
				latest[event.Cause] = fmt.Sprint(event.Risks)
			}
			return contains(latest[check], words...)
		})
	}
	await("eviction", "[]")
	w.raw.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lfu")
	await("eviction", "allkeys-lfu", "noeviction")
	w.raw.ConfigSet(t.Context(), "maxmemory-policy", "noeviction")
	await("eviction", "[]")
}

func TestTemporaryQueueLeavesOtherKeysAlone(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	w.pushTo("mine", job("a"))
	d := w.driver(Options{Keys: Keys{Ready: "mine"}})
	b, remove, err := d.TemporaryQueue(binding(), "bench-1")
	if err != nil {
		t.Fatal(err)
	}
	err = publishTo(t, d, b, core.Message{Body: []byte("x")}, core.Message{Body: []byte("y"), Delay: time.Hour})
	err = errors.Join(err, remove(t.Context()))
	if err != nil || len(w.list("mine")) != 1 {
		t.Errorf("%v; the original list holds %q", err, w.list("mine"))
	}
	w.wantKeys("mine")
}

func TestDiagnoseCausesNoDenials(t *testing.T) {
	t.Parallel()
	for _, extra := range []string{"+info", "-info"} {
		server := testredis.Start(t)
		raw := server.Client()
		grant(t, raw, "consumer", append(documentedACL(t, "consumer"), extra)...)
		d, err := Open(as("consumer", server), Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close(t.Context())
		findings, err := d.Diagnose(t.Context(), binding())
		findings = append(findings, d.StoreServer().Diagnose(t.Context(), "limits start again")...)
		denied := raw.ACLLog(t.Context(), 100).Val()
		if err != nil || len(findings) == 0 || len(denied) > 0 {
			t.Errorf("with %s: %v, %d denials, %+v", extra, err, len(denied), findings)
		}
	}
}

func TestFullNoticesTheMemoryLimitAndStoresNothing(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	d := w.driver(Options{})
	for limit, want := range map[string]string{"0": "", "1": "Redis has reached maxmemory"} {
		w.raw.ConfigSet(t.Context(), "maxmemory", limit)
		cause, err := d.Full(t.Context(), []core.Binding{binding()})
		if cause != want || err != nil {
			t.Errorf("with maxmemory %s: %q, %v", limit, cause, err)
		}
	}
	w.wantKeys()
}
