package redis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
)

// serverInfo is the reply of INFO. It is empty if the server does not allow the command.
type serverInfo map[string]string

func readInfo(ctx context.Context, client *goredis.Client, sections ...string) (serverInfo, error) {
	text, err := client.Info(ctx, sections...).Result()
	if err != nil && (!isReply(err) || stateOf(err).everything) {
		return nil, err
	}
	info := serverInfo{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			info[name] = value
		}
	}
	return info, nil
}

const evictionFix = "CONFIG SET maxmemory-policy noeviction"

// watchRisks repeats checkRisks until the source closes.
func (s *source) watchRisks() {
	ticker := time.NewTicker(s.driver.riskInterval)
	defer ticker.Stop()
	for {
		select {
		case <-s.working.Done():
			return
		case <-ticker.C:
			s.checkRisks(s.working)
		}
	}
}

// checkRisks reports settings that lose or strand jobs. A check that cannot reach the
// server leaves its last result in place.
func (s *source) checkRisks(ctx context.Context) {
	if info, err := readInfo(ctx, s.client(), "memory"); err == nil {
		s.reportEviction(info["maxmemory_policy"])
	}
	if counts, err := countUnread(ctx, s.client(), &s.keys); err == nil {
		var risks []core.Risk
		for _, list := range slices.Sorted(maps.Keys(counts)) {
			risks = append(risks, core.Risk{
				Object: "list " + list, Fix: s.keys.unreadFix(),
				Problem: fmt.Sprintf("%d jobs wait in a priority list that this process does not read", counts[list]),
			})
		}
		core.ReportRisks(s.notices, "priority", risks)
	}
}

func (s *source) reportEviction(policy string) {
	server := s.driver.endpoint.String()
	var risks []core.Risk
	switch {
	case strings.HasPrefix(policy, "allkeys-"):
		risks = []core.Risk{{Object: "redis " + server, Fix: evictionFix,
			Problem: "maxmemory-policy is " + policy + ": Redis deletes whole queues when its memory is full"}}
	case strings.HasPrefix(policy, "volatile-"): // keys that hold jobs have no TTL
		s.driver.evictionOnce.Do(func() {
			s.log.Warn("redis.eviction", "server", server, "policy", policy, "loses", "crash counts", "fix", evictionFix)
		})
	}
	core.ReportRisks(s.notices, "eviction", risks)
}

// unread returns the priority lists that a publisher with priority: levels writes and
// this binding does not read. Next to a custom ready list, such names may be other queues.
func (k *keys) unread() []string {
	if k.kin != "" {
		return nil
	}
	levels := keys{ready: k.ready}
	levels.rank("", true)
	own := k.all()
	return slices.DeleteFunc(levels.lists, func(list string) bool { return slices.Contains(own, list) })
}

func (k *keys) unreadFix() string {
	if len(k.lists) > 1 {
		return "remove redis.keys.priority and set priority: levels on the process"
	}
	return "set priority: levels on the process"
}

// countUnread returns the lengths of the unread lists that hold jobs. It skips lists
// that the user may not access.
func countUnread(ctx context.Context, client *goredis.Client, k *keys) (map[string]int64, error) {
	pipe, lengths := client.Pipeline(), map[string]*goredis.IntCmd{}
	for _, list := range k.unread() {
		lengths[list] = pipe.LLen(ctx, list)
	}
	if _, err := pipe.Exec(ctx); err != nil && (!isReply(err) || stateOf(err).everything) {
		return nil, err
	}
	counts := map[string]int64{}
	for list, length := range lengths {
		if length.Val() > 0 {
			counts[list] = length.Val()
		}
	}
	return counts, nil
}
