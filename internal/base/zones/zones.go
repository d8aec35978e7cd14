// Package zones loads time zones from the newer of two databases: the program's own and the host's.
//
// Go's embedded database is only as new as the first release of its version, and time.LoadLocation prefers the
// host's files however old they are.
package zones

import (
	"archive/zip"
	"cmp"
	_ "embed"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

// archive is IANA's time zone database, which is in the public domain. Its comment is the release, such as 2026f.
// scripts/zones.sh writes it.
//
//go:embed zones.zip
var archive string

var openArchive = sync.OnceValues(func() (*zip.Reader, error) {
	return zip.NewReader(strings.NewReader(archive), int64(len(archive)))
})

// Load is time.LoadLocation with the newest rules that are at hand.
func Load(name string) (*time.Location, error) {
	if name == "" || name == "UTC" {
		return time.UTC, nil
	}
	own, err := openArchive()
	if err != nil {
		return nil, err
	}
	databases := []fs.FS{own}
	host := os.DirFS(cmp.Or(os.Getenv("ZONEINFO"), "/usr/share/zoneinfo"))
	if releaseOf(host) > own.Comment {
		databases = []fs.FS{host, own}
	}
	for _, database := range databases {
		if rules, err := fs.ReadFile(database, name); err == nil {
			return time.LoadLocationFromTZData(name, rules)
		}
	}
	return time.LoadLocation(name) // Systems have further names, such as posix/Europe/Berlin.
}

var releaseLine = regexp.MustCompile(`^(?:# version )?(\d{4}[a-z]+)`)

// releaseOf returns the release of a directory of zone files, or "" if it names none. Releases sort as text.
func releaseOf(database fs.FS) string {
	for _, name := range []string{"tzdata.zi", "+VERSION"} { // Linux has the first, and macOS the second.
		if match := releaseLine.FindSubmatch(startOf(database, name)); match != nil {
			return string(match[1])
		}
	}
	return ""
}

// startOf returns the first bytes of a file, or nil if it cannot be read.
func startOf(database fs.FS, name string) []byte {
	file, err := database.Open(name)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }() // It was only read.
	start, _ := io.ReadAll(io.LimitReader(file, 32))
	return start
}
