package names

import (
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

func wantKeys(t *testing.T, want string, pages ...Page) {
	t.Helper()
	found, err := Find(shop.api(t), pages)
	testenv.Must(t, err)
	var keys []string
	for _, name := range found {
		keys = append(keys, name.Key)
	}
	if got := strings.Join(keys, " "); got != want {
		t.Errorf("%q\n got %s\nwant %s", pages[len(pages)-1].Text, got, want)
	}
}

func TestProseResolvesToTheNamesThatAReaderWouldTakeItFor(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"`shop.High`, `tracking.Progress()` and `shop.Missing`": "shop.High tracking.Progress",
		"`Fail`":                                  "shop.Fail",
		"`Client.Cancel`":                         "shop.Client shop.Client.Cancel",
		"`NewClient`, then `client.Cancel(id)`":   "shop.Client.Cancel shop.NewClient",
		"`QueueConfig.MaxDefers`":                 "shop.QueueConfig shop.QueueConfig.MaxDefers",
		"`RetryPolicy{BaseDelay: …}`":             "shop.RetryPolicy shop.RetryPolicy.BaseDelay",
		"`WithQueue` has `Retry.Jitter`":          "shop.QueueConfig.Retry shop.RetryPolicy.Jitter shop.WithQueue",
		"`shop.NewClient(d).Status().Problems`":   "internal/report.Status.Problems shop.Client.Status shop.NewClient",
		"`Define`, and `Close.Publish(c, p)`":     "shop.Define shop.Definition.Publish",
		"`NewClient`\n\n`BulkOptions` has `Wait`": "shop.BulkOptions shop.BulkOptions.Wait shop.NewClient",
		"`OnOutage`":                              "tracking.Options.OnOutage",
		"`postgres.New()` of `database/postgres`": "database/postgres.New",
		"`postgres.Open`":                         "transport/postgres.Open",
		"```go\nx := shop.WithQueue(name, shop.QueueConfig{Host: host})\n```": "shop.QueueConfig shop.QueueConfig.Host shop.WithQueue",
	} {
		wantKeys(t, want, Page{Path: "page.md", Text: text})
	}
}

func TestOtherWordsAreNoNames(t *testing.T) {
	t.Parallel()
	const shown = "shop.NewClient shop.WithQueue"
	const text = "`NewClient` and `WithQueue`"
	for _, other := range []string{"Fail without backticks", "`pgx.Tx`", "`Retry-After`", "`shop jobs Cancel ID`", "`Order{Host: 7}`", "```php\n`Fail`\n```"} {
		wantKeys(t, shown, Page{Path: "page.md", Text: text + "\n" + other})
	}
	wantKeys(t, shown, Page{Path: "page.md", Text: text}, Page{Path: "http.md", Text: "the header `Host`"})
	wantKeys(t, "shop.High", Page{Path: "php.md", Text: "`Fail`, `Client.Cancel`, and in Go `shop.High`", OtherLanguage: true})
}

func TestAPackageDocPrefersItsOwnPackage(t *testing.T) {
	t.Parallel()
	const doc = `// Package core has [Fail], and WithQueue is in the root. High is a word here.
//
// # A Handler in a heading
//
//	if p := (core.RetryPolicy{Jitter: 1}); ok {
package core
`
	wantKeys(t, "core.Fail core.RetryPolicy core.RetryPolicy.Jitter shop.WithQueue", Page{Path: "core/doc.go", Text: doc})
}

func TestTheTypeCheckerResolvesAProgram(t *testing.T) {
	t.Parallel()
	const source = `package main
import ("shop"; "absent")
type own struct{ Wait int }
func f(c *shop.Client) {
	record, _ := c.Job("")
	absent.Cancel(record.State, own{Wait: 1}.Wait, []shop.RetryPolicy{{Jitter: 1}})
}`
	const want = "shop.Client shop.Client.Job shop.RetryPolicy shop.RetryPolicy.Jitter tracking.Record.State"
	wantKeys(t, want, Page{Path: "example", Programs: [][]File{{{Place: "main.go", Source: source}}}})
}

func TestANameHasTheLinesThatMentionIt(t *testing.T) {
	t.Parallel()
	const text = "`Fail`\n\n\n```sh\nls\n```\ntext\n`Fail` and `Fail`\n\n```go\nreturn shop.Fail(err)\n```"
	found, err := Find(shop.api(t), []Page{{Path: "a.md", Text: text}})
	testenv.Must(t, err)
	want := []string{"a.md:1", "a.md:8", "a.md:11"}
	if len(found) != 1 || !slices.Equal(found[0].Places, want) {
		t.Errorf("got %+v, want the places %v", found[0], want)
	}
}
