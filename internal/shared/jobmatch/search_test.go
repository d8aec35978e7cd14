package jobmatch

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSearchReadsValuesAndNoSyntax(t *testing.T) {
	const document = `{"orderId": 4711, "to": "Zo\u00eb", "url": "a\/b", "tags": [true, null, {"n" : "x:y"}], "p": "ab", "q": "cd"}`
	for text, want := range map[string]bool{
		"471": true, "ZOË": true, "a/b": true, "true": true, "x:y": true, `"orderid":4711`: true, `"orderId": 4711,"to"`: true,
		"orderId": false, "n": false, "null": false, "{": false, `"`: false, `":`: false, ",": false, " ": false, "00eb": false,
		"bc": false, `"orderId":`: false, `"orderId":5`: false,
	} {
		if got := NewSearch(text).InJSON([]byte(document)); got != want {
			t.Errorf("search for %q = %v", text, got)
		}
	}
}

func TestSearchSkipsInternalMeta(t *testing.T) {
	const meta = `{"trackingRev":1798318800000000,"backoff":{"type":"fixed"},"tenant":{"name":"acme","deadline":"friday"}}`
	for text, want := range map[string]bool{
		"acme": true, "friday": true, `"tenant":{`: true, "1798": false, "fixed": false, "tenant": false, `"trackingRev":1`: false,
	} {
		if got := NewSearch(text).InMeta([]byte(meta)); got != want {
			t.Errorf("search for %q = %v", text, got)
		}
	}
}

func TestSearchFindsAGeneratedIDOnlyByItsEnds(t *testing.T) {
	for id, texts := range map[string]struct{ found, missed []string }{
		"Close-Order-4711":                     {[]string{"471", "order"}, []string{"4712"}},
		"job_4711":                             {[]string{"47"}, nil},
		"job_20261226210800_0a1798bc3def":      {[]string{"job_2026", "0a1798bc3def", "98bc3def"}, []string{"job_202", "8bc3def", "20261226", "1798"}},
		"job_0123456789abcdef01234567":         {[]string{"job_0123"}, []string{"4567"}},
		"workflow_20261226210800_0a1798bc3def": {[]string{"workflow_2026"}, []string{"2026"}},
		"wf_0123456789abcdef0123_17":           {[]string{"wf_0123456789abcdef0123"}, []string{"17", "2345"}},
		"sched_nightly_20261226T210800Z":       {[]string{"night", "sched_nightly_2026"}, []string{"2026", "sched"}},
		"0b9f6c1e-8f2a-4711-9d1e-3a7b5c9e1f20": {[]string{"0B9F6C1E"}, []string{"4711"}},
	} {
		for _, text := range slices.Concat(texts.found, texts.missed, []string{id}) {
			if got := NewSearch(text).InID(id); got == slices.Contains(texts.missed, text) {
				t.Errorf("search for %q in %s = %v", text, id, got)
			}
		}
	}
}

// A feature that writes a new member must add it to isInternal, or to the list in this test.
func TestEveryMetaMemberThatTheSourceWritesIsClassified(t *testing.T) {
	usersValues := []string{"debounceKey", "key", "partitionKey", "tenantId", "uniqueKey"}
	write := regexp.MustCompile(`[mM]eta\.(?:Set|set|setCount)\(("?\w+"?),`)
	root, sources := os.DirFS("../../.."), map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && (entry.Name()[0] == '.' || slices.Contains([]string{"examples", "integration", "node_modules", "sdk", "testenv"}, entry.Name())):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(root, name)
		sources[path.Dir(name)] += string(source)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var members []string
	for dir, source := range sources {
		for _, call := range write.FindAllStringSubmatch(source, -1) {
			member, isLiteral := strings.CutPrefix(strings.TrimSuffix(call[1], `"`), `"`)
			if !isLiteral {
				constant := regexp.MustCompile(`\b` + member + ` += "(\w+)"`).FindStringSubmatch(source)
				if constant == nil { // the user names the member
					continue
				}
				member = constant[1]
			}
			members = append(members, member)
			if !isInternal(member) && !slices.Contains(usersValues, member) {
				t.Errorf("%s writes meta.%s, which searches would read: add it to isInternal", dir, member)
			}
		}
	}
	if !slices.Contains(members, "trackingRev") || !slices.Contains(members, "dueAt") {
		t.Errorf("the scan missed known members: %v", members)
	}
}
