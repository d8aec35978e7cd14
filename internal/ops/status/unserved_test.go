package status

import (
	"testing"

	"github.com/goconsumer/consumer/internal/config"
)

func TestQueueOfAnotherProjectIsNotUnknown(t *testing.T) {
	t.Parallel()
	f := &facts{config: &config.Config{Processes: []*config.Process{{}}}}
	f.config.Processes[0].Queue = "consumer-shop-1a2b"
	for queue, want := range map[string]bool{"consumer-blog-9f8e": true, "consumer-shop-1a2b-mail": false, "ordrs": false} {
		if got := isOfAnotherProject(f.config, queue); got != want {
			t.Errorf("%s: got %t", queue, got)
		}
	}
}
