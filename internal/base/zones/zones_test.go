package zones

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func offsetInWinter(t *testing.T, name string) string {
	t.Helper()
	location, err := Load(name)
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2027, 1, 6, 9, 0, 0, 0, location).Format("-07")
}

func TestAHostWithoutZoneFilesHasCurrentRules(t *testing.T) {
	t.Setenv("ZONEINFO", t.TempDir())
	for name, want := range map[string]string{"America/Vancouver": "-07", "America/Edmonton": "-06", "Europe/Berlin": "+01", "": "+00"} {
		if got := offsetInWinter(t, name); got != want {
			t.Errorf("%s: offset %s, want %s", name, got, want)
		}
	}
	for _, name := range []string{"Mars/Olympus", "America", "../zones.go"} {
		if _, err := Load(name); err == nil {
			t.Errorf("%s was loaded", name)
		}
	}
}

func TestTheHostsFilesWinOnlyIfTheyAreNewer(t *testing.T) {
	own, err := openArchive()
	if err != nil {
		t.Fatal(err)
	}
	tokyo, err := fs.ReadFile(own, "Asia/Tokyo")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, text, want string }{
		{"tzdata.zi", "# version 2025b\n", "+00"},
		{"tzdata.zi", "# version " + own.Comment + "\n", "+00"},
		{"tzdata.zi", "# version unknown\n", "+00"},
		{"README", "2999a\n", "+00"},
		{"tzdata.zi", "# version 2999a\n", "+09"},
		{"+VERSION", "2999a\n", "+09"},
	} {
		host := t.TempDir()
		t.Setenv("ZONEINFO", host)
		for name, content := range map[string][]byte{c.file: []byte(c.text), "Iceland": tokyo} {
			if err := os.WriteFile(filepath.Join(host, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := offsetInWinter(t, "Iceland"); got != c.want {
			t.Errorf("%s with %q: offset %s, want %s", c.file, c.text, got, c.want)
		}
		if got := offsetInWinter(t, "America/Vancouver"); got != "-07" {
			t.Errorf("%s with %q: a zone that the host lacks has the offset %s", c.file, c.text, got)
		}
	}
}
