package cluster

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSetGroupConfigWaitsForALaggingBroker(t *testing.T) {
	t.Parallel()
	const name, lagging, staleReplies = "share.isolation.level", 1, 3
	server, err := kfake.NewCluster(kfake.NumBrokers(2))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	var asked atomic.Int32
	server.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		value := "read_committed"
		if server.CurrentNode() == lagging && asked.Add(1) <= staleReplies {
			value = "read_uncommitted"
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: name, Value: &value}}}}
		return resp, nil, true
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(server.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	err = SetGroupConfig(t.Context(), client, "group", name, "read_committed")
	if err != nil || asked.Load() != staleReplies+1 {
		t.Errorf("the lagging broker was asked %d times, want %d: %v", asked.Load(), staleReplies+1, err)
	}
}
