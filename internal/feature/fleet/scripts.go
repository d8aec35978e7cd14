package fleet

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// lua/contact.lua and lua/settings.lua describe these keys.
const (
	hostsKey     = "fleet:{hosts}"
	overridesKey = "fleet:overrides"
)

//go:embed lua/*.lua
var sources embed.FS

var (
	beatScript     = state.LoadScript(sources, "beat")
	leaveScript    = state.LoadScript(sources, "leave")
	hostsScript    = state.LoadScript(sources, "hosts")
	silenceScript  = state.LoadScript(sources, "silence")
	revisionScript = state.LoadScript(sources, "revision")
	setScript      = state.LoadScript(sources, "set")
	mergeScript    = state.LoadScript(sources, "merge")
)

// scripts is the store on Redis.
type scripts struct{ *state.Store }

func (s scripts) writeHeartbeat(ctx context.Context, beat heartbeat) error {
	body, err := json.Marshal(beat)
	if err != nil {
		return err
	}
	args := []string{beat.ID, string(body), formatMillis(lostAfter), formatMillis(hostRetention), strconv.Itoa(maxHosts)}
	_, err = s.Run(ctx, beatScript, state.Call{Key: hostsKey, Args: args})
	return err
}

func (s scripts) removeHeartbeat(ctx context.Context, id string) (bool, error) {
	replies, err := s.Run(ctx, leaveScript, state.Call{Key: hostsKey, Args: []string{id}})
	if err != nil {
		return false, err
	}
	return replies[0] == "1", nil
}

func (s scripts) readRoster(ctx context.Context) (roster, error) {
	replies, err := s.Run(ctx, hostsScript, state.Call{Key: hostsKey})
	if err != nil {
		return roster{}, err
	}
	r := roster{at: parseMillis(replies[0]), gapFrom: parseMillis(replies[1]), gapTo: parseMillis(replies[2])}
	for _, stored := range replies[3:] {
		if beat, ok := parseHeartbeat(stored, r.at); ok {
			r.hosts = append(r.hosts, beat)
		}
	}
	r.markLost()
	r.sortHosts()
	return r, nil
}

func (s scripts) longestSilence(ctx context.Context) (time.Duration, error) {
	replies, err := s.Run(ctx, silenceScript, state.Call{Key: hostsKey})
	if err != nil {
		return 0, err
	}
	return time.ParseDuration(replies[0] + "ms")
}

func parseHeartbeat(stored string, now time.Time) (beat heartbeat, ok bool) {
	stamp, body, _ := strings.Cut(stored, " ")
	return decodeHeartbeat(body, parseMillis(stamp), now)
}

func (s scripts) readRevision(ctx context.Context) (string, error) {
	replies, err := s.Run(ctx, revisionScript, state.Call{Key: overridesKey})
	if err != nil {
		return "", err
	}
	return replies[0], nil
}

func (s scripts) readInstructions(ctx context.Context, known []setting) (_ instructions, restored int, _ error) {
	args := settingLimits()
	for _, k := range known {
		args = append(args, k.name+":"+k.process, fmt.Sprintf("%d %d", k.changedAt.UnixMicro(), k.value))
	}
	replies, err := s.Run(ctx, mergeScript, state.Call{Key: overridesKey, Args: args})
	if err != nil {
		return instructions{}, 0, err
	}
	restored, err = strconv.Atoi(replies[len(replies)-1])
	return parseInstructions(replies[:len(replies)-1]), restored, err
}

// parseInstructions ignores the fields that it cannot read.
func parseInstructions(pairs []string) instructions {
	var revision string
	var settings []setting
	for pair := range slices.Chunk(pairs, 2) {
		if pair[0] == "revision" {
			revision = pair[1]
			continue
		}
		var s setting
		var changedAt int64
		s.name, s.process, _ = strings.Cut(pair[0], ":")
		_, err := fmt.Sscanf(pair[1], "%d %d", &changedAt, &s.value)
		if err == nil {
			s.changedAt = time.UnixMicro(changedAt).UTC()
			settings = append(settings, s)
		}
	}
	return newInstructions(revision, settings)
}

func (s scripts) writeSetting(ctx context.Context, name, process string, value int) error {
	args := append(settingLimits(), name+":"+process, strconv.Itoa(value))
	replies, err := s.Run(ctx, setScript, state.Call{Key: overridesKey, Args: args})
	if err == nil && replies[0] == "full" {
		return tooManySettings()
	}
	return err
}

// settingLimits are the arguments of lua/settings.lua.
func settingLimits() []string {
	return []string{strconv.Itoa(maxSettings), strconv.FormatInt(resetRetention.Microseconds(), 10)}
}

func formatMillis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func parseMillis(text string) time.Time {
	n, _ := strconv.ParseInt(text, 10, 64) // an invalid text gives 0, which is long ago
	return time.UnixMilli(n).UTC()
}
