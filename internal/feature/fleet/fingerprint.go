package fleet

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
)

// sharedSections are the parts of a file that all hosts should agree on. They share the state store
// already, and the admin section is their own.
var sharedSections = []string{"transports", "processes", "handlers", "schedules", "tracking", "databases", "outbox"}

// serverSections have logins, which change without a reload. They are compared entry by entry, and without those.
var serverSections = []string{"transports", "databases"}

var login = regexp.MustCompile(`://[^/]*@`)

// serverPart returns the part of a value in one of serverSections, such as transports.redis.
func serverPart(value config.Value) string {
	section, rest, _ := strings.Cut(value.Key, ".")
	name, _, _ := strings.Cut(rest, ".")
	return section + "." + name
}

// perHostKeys are the keys of a process that may differ between hosts.
var perHostKeys = []string{"enabled", "kafka.static_id", "backlog_warning"}

// maxProcessParts is how many processes have a fingerprint of their own.
const maxProcessParts = 256

// configParts returns a fingerprint of each section and process, so that a warning can name those
// that differ. It reads the values that config show prints, in which secrets are masked.
func configParts(cfg *config.Config, hosted []processes.ProcessStatus) map[string]string {
	if len(cfg.Values()) == 0 {
		return queueParts(cfg, hosted)
	}
	lines := map[string][]string{}
	for _, section := range sharedSections {
		lines[section] = nil
	}
	positions := map[string]int{}
	for i, p := range cfg.Processes {
		positions[p.Name] = i
		if !cfg.HasApplication() {
			lines["processes"] = append(lines["processes"], p.Name)
		}
	}
	for _, value := range cfg.Values() {
		// An application starts each host with queues and options of its own.
		if value.IsDerived() {
			continue
		}
		part, text := partOf(positions, value.Key), value.Text
		if slices.Contains(serverSections, part) {
			part, text = serverPart(value), login.ReplaceAllString(text, "://")
		}
		if part != "" {
			lines[part] = append(lines[part], value.Key+"="+text)
		}
	}
	parts := map[string]string{}
	for part, text := range lines {
		slices.Sort(text)
		parts[part] = fingerprint(fmt.Appendf(nil, "%q", text))
	}
	return parts
}

// partOf returns the part that a key belongs to, or "" if it is ignored. positions has the
// index of each process in the config.
func partOf(positions map[string]int, key string) string {
	section, rest, _ := strings.Cut(key, ".")
	if !slices.Contains(sharedSections, section) {
		return ""
	} else if section != "processes" {
		return section
	}
	name, position := "", 0
	for end, c := range rest { // a name may contain dots, and the longest wins
		if c != '.' {
			continue
		}
		if i, ok := positions[rest[:end]]; ok {
			name, position = rest[:end], i
		}
	}
	switch {
	case slices.Contains(perHostKeys, strings.TrimPrefix(rest, name+".")):
		return ""
	case position >= maxProcessParts:
		return section
	}
	return "processes." + name
}

// queueParts is configParts for a Worker without a file. It leaves out the settings that can hold
// a secret.
func queueParts(cfg *config.Config, hosted []processes.ProcessStatus) map[string]string {
	parts := map[string]string{}
	for _, s := range hosted[:min(len(hosted), maxProcessParts)] {
		if p := cfg.Process(s.Name); p != nil {
			settings := *p
			settings.Options = nil
			settings.DeadDatabase = config.Database{}
			text, _ := json.Marshal(settings) // plain data always encodes
			parts["queue "+s.Name] = fingerprint(text)
		}
	}
	return parts
}

func combinedFingerprint(parts map[string]string) string {
	return fingerprint(fmt.Appendf(nil, "%q", parts)) // fmt sorts the keys
}

func fingerprint(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:4])
}
