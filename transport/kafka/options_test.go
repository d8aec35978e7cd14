package kafka

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
)

func TestOptionsThatCannotBeAreNamed(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{
		"kafka.group":             {Group: "a.b"},
		"kafka.start":             {Start: "middle"},
		"kafka.declare":           {Declare: "maybe"},
		"kafka.partitions":        {Partitions: -1},
		"kafka.replication":       {Replication: 1000},
		"kafka.retry_order":       {RetryOrder: "loose"},
		"kafka.window":            {Window: maxWindow + 1},
		"kafka.protocol":          {Protocol: "old"},
		"kafka.mode":              {Mode: "queue"},
		"kafka.static_id":         {StaticID: "a b"},
		"kafka.session_timeout":   {SessionTimeout: -time.Second},
		"kafka.rebalance_timeout": {RebalanceTimeout: time.Nanosecond},
		"kafka.retry_order cannot be strict with mode: share": {Mode: ModeShare, RetryOrder: RetryStrict},
		"kafka.protocol is of consumer groups":                {Mode: ModeShare, Protocol: ProtocolNext},
		"kafka.static_id keeps partitions":                    {Mode: ModeShare, StaticID: "a"},
		"delay_tiers":                                         {DelayTiers: []time.Duration{time.Hour}},
		"delay tier":                                          {DelayTiers: []time.Duration{time.Nanosecond}},
	} {
		if _, err := New("kafka://a", o); !core.IsSetup(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want a *core.SetupError that names %s", o, err, want)
		}
	}
	d, err := New("kafka://a", Options{})
	if err != nil {
		t.Fatal(err)
	}
	for want, b := range map[string]core.Binding{
		"cannot be key with kafka.mode: share": {Process: "p", Queue: "orders", Ordering: core.OrderingKey, Options: Options{Mode: ModeShare}},
		"set kafka.group":                      {Process: "a.b", Queue: "orders"},
		"shorten them":                         {Process: strings.Repeat("p", 100), Queue: strings.Repeat("q", 131)},
	} {
		if _, err := d.topologyOf(b); !core.IsSetup(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("process %s: %v, want a *core.SetupError that says %s", b.Process, err, want)
		}
	}
}

func TestAGroupKnowsItsOwnTopicsByTheirNames(t *testing.T) {
	t.Parallel()
	d, err := New("kafka://a", Options{})
	if err != nil {
		t.Fatal(err)
	}
	top, err := d.topologyOf(core.Binding{Process: "g", Queue: "orders"})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"orders": true, "orders.g.retry.due": true, "orders.g.retry.10s": true, "orders.g.retry.1h30m": true,
		"orders.g.dead": false, "orders.g.dead.state": false, "orders.h.retry.10s": false, "orders.g.retry.x.dead": false,
		"orders.g.retry.60s": false, "orders.g.retry.": false, "orders.g.retry.-1s": false,
	} {
		if top.Reads(name) != want {
			t.Errorf("%s is ours: %v, want %v", name, !want, want)
		}
	}
}
