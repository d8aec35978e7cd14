package migrationfiles

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
)

var noon = time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC)

func directoryWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		testenv.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestFilesAreNumberedAfterTheApplicationsOwn(t *testing.T) {
	const up = "-- +goose Up\n"
	for last, want := range map[string][2]string{
		"00007_a.sql":          {"00008_consumer_queues.sql", "00010_consumer_stores.sql"},
		"9_a.sql":              {"10_consumer_queues.sql", "12_consumer_stores.sql"},
		"00003_a.go":           {"00004_consumer_queues.sql", "00006_consumer_stores.sql"},
		"20260101000000_a.sql": {"20270108115957_consumer_queues.sql", "20270108115959_consumer_stores.sql"},
		"20270108125959_a.sql": {"20270108130000_consumer_queues.sql", "20270108130002_consumer_stores.sql"},
		"1799409600_a.sql":     {"1799409601_consumer_queues.sql", "1799409603_consumer_stores.sql"},
	} {
		dir := directoryWith(t, map[string]string{"2_first.sql": up, last: up, "99999_notes.txt": ""})
		written, err := Write(dir, Options{Now: noon})
		if err != nil || len(written) != 3 || filepath.Base(written[0]) != want[0] || filepath.Base(written[2]) != want[1] {
			t.Errorf("after %s: wrote %q and %v, want %q", last, written, err, want)
		}
	}
}

func TestAnUpgradeWritesOnlyTheNewStepsForTheSameSchema(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	first, err := Write(dir, Options{Format: GolangMigrate, Schema: `Shop "jobs"`})
	testenv.Must(t, err)
	again, err := Write(dir, Options{})
	if err != nil || len(first) != 6 || len(again) > 0 {
		t.Fatalf("wrote %q, and then %q and %v", first, again, err)
	}
	// The file of an earlier release lacks a step, and git may have changed its line ends.
	text, err := os.ReadFile(first[4])
	testenv.Must(t, err)
	earlier := strings.ReplaceAll(strings.Replace(string(text), " 014_state_checkpoints", "", 1), "\n", "\r\n")
	testenv.Must(t, os.WriteFile(first[4], []byte(earlier), 0o600))
	added, err := Write(dir, Options{})
	want := []string{filepath.Join(dir, "000004_consumer_stores.up.sql"), filepath.Join(dir, "000004_consumer_stores.down.sql")}
	if err != nil || !slices.Equal(added, want) {
		t.Fatalf("wrote %q and %v, want %q", added, err, want)
	}
	text, err = os.ReadFile(added[0])
	if err != nil || !strings.Contains(string(text), stepsLabel+"014_state_checkpoints\n") || !strings.Contains(string(text), `"Shop ""jobs"""`) {
		t.Errorf("the new file starts with %.600s (%v)", text, err)
	}
}

func TestOptionsThatDoNotFitTheDirectoryWriteNothing(t *testing.T) {
	own := map[string]string{"1_a.up.sql": stepsLabel + "001_queues\n" + schemaLabel + "\"jobs\"\n"}
	for want, c := range map[string]struct {
		files map[string]string
		Options
	}{
		"add --format":            {},
		"neither goose":           {Options: Options{Format: "flyway"}},
		"files of golang-migrate": {own, Options{Format: Goose}},
		"leave out --schema":      {own, Options{Schema: "other"}},
		"printable":               {Options: Options{Format: Goose, Schema: "a\nb"}},
	} {
		written, err := Write(directoryWith(t, c.files), c.Options)
		if len(written) > 0 || !errors.Is(err, host.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("wrote %q and %v, want %q", written, err, want)
		}
	}
}
