package upgrade

import (
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/upgrade/internal/snapshot"
	"github.com/goconsumer/consumer/internal/testenv"
)

var isRecording = flag.Bool("record", false, "record the missing fixtures instead of opening them")

// upgrade is the current build on the data of a release.
type upgrade struct {
	e2e.CLI
	release string
	// otherServers have data too, beside the lab's broker.
	otherServers []e2e.Broker
	// aliases has stored texts that depend on the test's own ports; see snapshot.Snapshot.
	aliases map[string]string
	// resumeAt is the time at which the current build takes over. A recording sets it to skip a wait.
	// The default is the end of the recording.
	resumeAt time.Time
}

func newUpgrade(l *e2e.Lab, release string) *upgrade {
	return &upgrade{CLI: e2e.CLI{Lab: l, Binary: e2e.Worker}, release: release}
}

// notes has pointers to the variables that a recording sets, and that the rest of its test needs.
type notes map[string]any

// ledgerSuffixes names the files in which the handlers note their runs and their imported rows.
var ledgerSuffixes = map[string]string{"run": "", "imported": ".rows"}

// restore fills the servers, the ledger and the notes as the function store has left them.
// With -record, it runs that function if the fixture is missing, and ends the test.
func (u *upgrade) restore(scenario string, variables notes, store func(old e2e.CLI)) {
	t := u.T
	t.Helper()
	fixture := snapshot.Snapshot{
		File:    filepath.Join("testdata", u.release, scenario+"."+u.Broker.Transport()+".txt"),
		Servers: append([]e2e.Broker{u.Broker}, u.otherServers...),
		Aliases: u.aliases,
	}
	_, err := os.Stat(fixture.File)
	isMissing := errors.Is(err, fs.ErrNotExist)
	if *isRecording {
		if isMissing {
			u.record(fixture, variables, store)
		}
		t.Skip("recorded")
	}
	if isMissing {
		t.Fatalf("%s is missing: run this test with CONSUMER_TEST_FULL=1 and -record", fixture.File)
	}
	u.load(fixture, variables)
}

func (u *upgrade) record(fixture snapshot.Snapshot, variables notes, store func(old e2e.CLI)) {
	t := u.T
	old := e2e.CLI{Lab: u.Lab, Binary: build(t, u.release, workerPackage)}
	migrate(old)
	store(old)
	if t.Failed() {
		t.FailNow()
	}
	var lines []snapshot.Line
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		value, err := json.Marshal(variables[name])
		testenv.Must(t, err)
		lines = append(lines, snapshot.Line{"note", name, string(value)})
	}
	for _, kind := range slices.Sorted(maps.Keys(ledgerSuffixes)) {
		text, _ := os.ReadFile(u.LedgerFile + ledgerSuffixes[kind]) // It is missing until its first line.
		for line := range strings.Lines(string(text)) {
			lines = append(lines, snapshot.Line{"ledger", kind, strings.TrimSpace(line)})
		}
	}
	if u.resumeAt.IsZero() {
		u.resumeAt = time.Now()
	}
	fixture.Save(t, u.resumeAt, lines)
}

func (u *upgrade) load(fixture snapshot.Snapshot, variables notes) {
	t := u.T
	// The build can take a minute, which must not count against the delays and leases in the fixture.
	_, err := u.Binary()
	testenv.Must(t, err)
	values := map[string]string{}
	ledgers := map[string]string{}
	for _, line := range fixture.Load(t) {
		switch line[0] {
		case "note":
			values[line[1]] = line[2]
		case "ledger":
			ledgers[line[1]] += line[2] + "\n"
		}
	}
	for name, variable := range variables {
		err := json.Unmarshal([]byte(values[name]), variable)
		if err != nil {
			t.Fatalf("read the note %q of %s: %v", name, fixture.File, err)
		}
	}
	for kind, text := range ledgers {
		testenv.Must(t, os.WriteFile(u.LedgerFile+ledgerSuffixes[kind], []byte(text), 0o600))
	}
}

// migrate does what an upgrade on PostgreSQL begins with.
func migrate(c e2e.CLI) {
	_, isPostgres := c.Broker.(*e2e.Postgres)
	if isPostgres {
		c.Command("db", "migrate")
	}
}
