package frameworks

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// keyExample returns the config with which a framework's page orders jobs.
func keyExample(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "guide", page))
	block := regexp.MustCompile("(?s)## Give jobs a key.*?```yaml\n(.*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("%s has no example of a key: %v", page, err)
	}
	return string(block[1])
}

// wantTenInOrder takes notes that end with the number of an entry.
func wantTenInOrder(t *testing.T, notes []string) {
	t.Helper()
	var entries []string
	for _, note := range notes {
		entries = append(entries, note[strings.LastIndex(note, " ")+1:])
	}
	if !slices.Equal(entries, strings.Fields("0 1 2 3 4 5 6 7 8 9")) {
		t.Errorf("the entries were posted as %v", entries)
	}
}

// postEntries returns Python code that passes the account by position and by name in turn.
func postEntries(method string) string {
	return fmt.Sprintf("from shop.tasks import post\nfor n in range(0, 10, 2): post.%s(7, n); post.%[1]s(account=7, entry=n + 1)", method)
}

func TestCeleryTasksRunInTheOrderOfTheirKeyAndRefuseAStrictOne(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := backport.celeryApp(t, "shop", testredis.Start(t), nil)
	a.installLibrary()
	a.add("consumer.yaml", keyExample(t, "celery.md"))
	host := a.start(celeryHost + " -c 3")
	a.awaitNotes("ready", 1)
	a.run("python -c 'import shop.celery\n" + postEntries("delay") + "'")
	a.awaitNotes("posted", 10)
	wantTenInOrder(t, a.noted("posted"))
	host.Stop(Patience)

	file := filepath.Join(a.lab.Dir, "consumer.yaml")
	text, err := os.ReadFile(file)
	testenv.Must(t, err)
	testenv.Must(t, os.WriteFile(file, bytes.Replace(text, []byte("retry_order: relaxed"), nil, 1), 0o600))
	host = a.start(celeryHost)
	code := host.Wait(Patience)
	if code != 78 || !strings.Contains(host.Stderr.String(), "cannot be strict with Celery's worker") {
		t.Errorf("exit code %d: %s", code, host.Stderr.Tail())
	}
}

func TestDjangoTasksKeepTheOrderOfTheirKeyThroughARetry(t *testing.T) {
	eachDjango(t, func(t *testing.T, d django) {
		a := d.stockProject(t, "shop", newDatabase(t, testsql.Start(t, testsql.Postgres)))
		a.installLibrary()
		a.add("config/settings.py", firstExample(t, "guide/django.md", "python"))
		changes := strings.NewReplacer("processes:\n  default: {queue: default}\n", keyExample(t, "django.md"), "max_attempts: 1", "max_attempts: 2")
		a.add("consumer.yaml", changes.Replace(firstExample(t, "guide/django.md", "yaml")))
		a.run("python manage.py migrate")
		a.run("python manage.py shell -c '" + postEntries("enqueue") + "'")
		a.start("consumer run --all")
		a.awaitNotes("posted", 10)
		wantTenInOrder(t, a.noted("posted"))
	})
}

func TestLaravelJobsKeepTheOrderOfTheirKeyThroughRetries(t *testing.T) {
	eachHostedLaravel(t, func(t *testing.T, shop *project) {
		shop.write("consumer.yaml", keyExample(t, "laravel.md")+"    retry: {max_attempts: 3}\n")
		host := shop.startHost("--workers=3")
		shop.dispatch("keyless", "succeed", "")
		awaitLog(t, host, "key.missing", 1)
		shop.post("/entries/account/first-throw,release,second-third")
		shop.expect("account", "1 first", "1 throw", "2 release", "3 second", "1 third")
		// As a new job, this one would have its fourth try after the next of its key.
		shop.post("/entries/exhausted/release-next")
		shop.expect("exhausted", "1 release", "2 release", "3 release", "failed: over the limit", "1 next")
	})
}

func TestNestJSJobsKeepTheOrderOfTheirKeyThroughARetry(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	app := newModuleApp(t, "nest11", map[string]any{"host": "127.0.0.1", "port": port(testredis.Start(t).Addr)})
	testenv.Must(app.t, os.WriteFile(filepath.Join(app.lab.Dir, "consumer.yaml"), []byte(keyExample(t, "nestjs.md")), 0o600))
	app.startHost()
	app.run(app.env, "node", "dist/ledger.js")
	wantTenInOrder(t, app.notes("posted"))
}
