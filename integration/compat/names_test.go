package compat

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/integration/compat/internal/names"
	"github.com/goconsumer/consumer/internal/testenv"
)

// otherLanguage matches the pages on PHP, Python and Node, whose libraries share names such as Client and Retry with Go.
var otherLanguage = regexp.MustCompile(`^sdk/|^examples/nestjs/|/(laravel|celery|django|nestjs|other-languages|frameworks|libraries)\.md$`)

// With -v, this test lists the names.
func TestDocumentedNamesAreStillUsable(t *testing.T) {
	before, err := names.Load(releaseDir(t), module)
	testenv.Must(t, err)
	now, err := names.Load(tree, module)
	testenv.Must(t, err)
	documented, err := names.Find(before, pagesWithNames(t, before))
	testenv.Must(t, err)
	// The subtest keeps the list out of the report of a failure.
	t.Run("List", func(t *testing.T) {
		for _, name := range documented {
			fmt.Fprintf(t.Output(), "%-55s %s\n", name.Key, abridged(name.Places))
		}
	})

	broken := names.Check(before, now, documented)
	causes := map[string]string{}
	for _, name := range documented {
		causes[name.Key] = ""
		if err := broken[name.Key]; err != nil {
			causes[name.Key] = fmt.Sprintf("%v\nThe docs of %s mention it in %s.", err, release, abridged(name.Places))
		}
	}
	wantOnlyListedBreaks(t, breaks.Name, causes)
}

func abridged(places []string) string {
	const most = 3
	if len(places) <= most {
		return strings.Join(places, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(places[:most], ", "), len(places)-most)
}

func pagesWithNames(t *testing.T, api *names.API) []names.Page {
	var pages []names.Page
	samples := samplePrograms(t)
	for _, file := range markdownPages(t) {
		page := names.Page{Path: file, Text: read(t, releaseDir(t), file), OtherLanguage: otherLanguage.MatchString(file)}
		for _, p := range samples {
			if p.page == file {
				page.Programs = append(page.Programs, p.files)
			}
		}
		pages = append(pages, page)
	}
	for _, dir := range api.Dirs() {
		file := path.Join(dir, "doc.go")
		if _, err := os.Stat(filepath.Join(releaseDir(t), file)); err == nil {
			pages = append(pages, names.Page{Path: file, Text: read(t, releaseDir(t), file)})
		}
	}
	for _, p := range examplePrograms(t) {
		pages = append(pages, names.Page{Path: p.key, Programs: [][]names.File{p.files}})
	}
	return pages
}
