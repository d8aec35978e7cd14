// Package snapshot saves the data on a test's servers as a text file, and loads such a file into other servers.
//
// It uses the servers' own clients and none of the product's code, so a change of the product cannot change what is
// loaded. The file has the bytes as they were stored. Loading makes the data look as if it had just been stored on the
// new servers. For that it changes only the times (clock.go), the hashes of the servers' addresses (address.go), the
// names and ids of Kafka's topics (kafka.go), and the caller's aliases.
package snapshot

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// Snapshot describes the content of a file.
type Snapshot struct {
	// File is the path. PostgreSQL's schemas are in the directory "schemas" beside the file's directory.
	File string
	// Servers must have the same kinds and order for Save and for Load.
	Servers []e2e.Broker
	// Aliases names further texts that differ in each run. Load replaces their saved values by these.
	Aliases map[string]string
}

// server reads and writes the data of one broker.
type server interface {
	// address is the text by which the product tells this server from others.
	address() string
	dump(t *testing.T) []Line
	load(t *testing.T, lines []Line)
}

func (s Snapshot) open(t *testing.T, broker e2e.Broker) server {
	switch broker := broker.(type) {
	case e2e.Redis:
		return redisServer{broker}
	case *e2e.Postgres:
		return postgresServer{Postgres: broker, schemas: filepath.Join(s.File, "../../schemas")}
	case *e2e.RabbitMQ:
		return rabbitServer{broker}
	case *e2e.Kafka:
		return kafkaServer{broker}
	}
	t.Fatalf("a %T has no snapshots", broker)
	return nil
}

// Save writes the caller's notes and the data on the servers. Load treats the time resumeAt as the present.
func (s Snapshot) Save(t *testing.T, resumeAt time.Time, notes []Line) {
	t.Helper()
	lines := []Line{{"resume-at", resumeAt.UTC().Format(time.RFC3339Nano)}}
	for _, name := range slices.Sorted(maps.Keys(s.Aliases)) {
		lines = append(lines, Line{"alias", name, s.Aliases[name]})
	}
	lines = append(lines, notes...)
	var hashes []string
	for _, broker := range s.Servers {
		source := s.open(t, broker)
		hash := shortHash(source.address())
		hashes = append(hashes, hash)
		lines = append(lines, Line{"server", broker.Transport(), hash})
		lines = append(lines, source.dump(t)...)
	}
	wantKnownServers(t, lines, hashes)
	writeFile(t, s.File, format(lines))
}

// Load fills the servers, which must be empty, and returns the notes.
func (s Snapshot) Load(t *testing.T) (notes []Line) {
	t.Helper()
	text, err := os.ReadFile(s.File)
	testenv.Must(t, err)
	lines, err := parse(string(text))
	testenv.Must(t, err)
	resumeAt, err := time.Parse(time.RFC3339Nano, lines[0][1])
	testenv.Must(t, err)

	var starts []int
	for i, line := range lines {
		if line[0] == "server" {
			starts = append(starts, i)
		}
	}
	if len(starts) != len(s.Servers) {
		t.Fatalf("%s has %d servers, want %d", s.File, len(starts), len(s.Servers))
	}
	var targets []server
	for i, broker := range s.Servers {
		target := s.open(t, broker)
		targets = append(targets, target)
		recordedHash := lines[starts[i]][2]
		relocate(lines, recordedHash, shortHash(target.address()))
	}
	s.replaceAliases(lines)
	newClock(resumeAt, time.Now()).moveAll(lines)

	ends := slices.Concat(starts[1:], []int{len(lines)})
	for i, target := range targets {
		target.load(t, lines[starts[i]+1:ends[i]])
	}
	return lines[1:starts[0]]
}

func (s Snapshot) replaceAliases(lines []Line) {
	var pairs []string
	for _, line := range lines {
		if line[0] == "alias" {
			pairs = append(pairs, line[2], s.Aliases[line[1]])
		}
	}
	rewrite(lines, strings.NewReplacer(pairs...).Replace)
}

// writeFile replaces a file in one step, because tests that share it may write it at the same time.
func writeFile(t *testing.T, path, text string) {
	t.Helper()
	dir := filepath.Dir(path)
	testenv.Must(t, os.MkdirAll(dir, 0o755))
	file, err := os.CreateTemp(dir, "partial-")
	testenv.Must(t, err)
	_, err = file.WriteString(text)
	testenv.Must(t, err)
	testenv.Must(t, file.Chmod(0o644))
	testenv.Must(t, file.Close())
	testenv.Must(t, os.Rename(file.Name(), path))
}
