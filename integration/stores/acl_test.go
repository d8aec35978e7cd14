package stores

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// documentedACL returns the rules of a user in a page of the manual, for the queue play.
func documentedACL(t *testing.T, page, user string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	_, rest, found := strings.Cut(string(text), "ACL SETUSER "+user+" ")
	if !found {
		t.Fatalf("%s has no ACL for %s: %v", page, user, err)
	}
	rules, _, _ := strings.Cut(rest, "```")
	return strings.ReplaceAll(rules, "{orders}", "{play}")
}

// addUser returns the URL of a new user.
func addUser(t *testing.T, server *testredis.Server, name, rules string) string {
	t.Helper()
	do(t, server, "ACL SETUSER "+name+" "+rules)
	return "redis://" + name + ":secret@" + server.Addr
}

func TestMinimalConsumerACLCoversTheStateStore(t *testing.T) {
	t.Parallel()
	l := newLab(t, idempotency, rateLimit)
	l.Edit(l.Server.URL(), addUser(t, l.Server, "consumer", documentedACL(t, "reference/redis.md", "consumer")))
	l.Append("state: {transport: redis}\n")
	host := l.Work()
	l.AwaitSuccess(limit, l.push(20)...)
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
}

// optionalRules are those of the stores' ACLs that a host can do without.
var optionalRules = map[string][]string{"state": {"+client|tracking", "+exists"}, "tracking": {"+multi", "+exec", "+info"}}

// requiredRules returns the rules for commands and keys that a store's user must have.
func requiredRules(t *testing.T, store string) []string {
	return slices.DeleteFunc(strings.Fields(documentedACL(t, "reference/redis.md", store)), func(rule string) bool {
		return !strings.ContainsAny(rule[:1], "+~") || slices.Contains(optionalRules[store], rule)
	})
}

var advice = regexp.MustCompile("ACL SETUSER <user name> ([^`]*)`")

// refusal expects a host to end with the code for a wrong set-up, and returns the rules that it asks for.
func (l *lab) refusal(host *e2e.Program) (rules []string) {
	l.T.Helper()
	code := host.Wait(limit)
	matches := advice.FindAllStringSubmatch(host.Stderr.String(), -1)
	if code != cli.ExitConfig || len(matches) == 0 {
		l.T.Fatalf("exit code %d, want 78 and an ACL: %s", code, host.Stderr.Tail())
	}
	return strings.Fields(matches[len(matches)-1][1])
}

func TestAHostIsRefusedForEachCommandThatAStoreUserLacks(t *testing.T) {
	t.Parallel()
	for store := range optionalRules {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			l, required := newLab(t), requiredRules(t, store)
			l.store(store, addUser(t, l.Server, store, "on >secret "+strings.Join(required, " ")))
			ids := l.push(3)
			for _, rule := range required {
				command, isCommand := strings.CutPrefix(rule, "+")
				if !isCommand {
					continue
				}
				do(t, l.Server, "ACL SETUSER "+store+" -"+command)
				do(t, l.Server, "SCRIPT FLUSH") // forces EVAL
				asked := l.refusal(l.Work())
				asksForAll := strings.HasPrefix(command, "eval")
				if !slices.Contains(asked, rule) || (len(asked) > 1) != asksForAll {
					t.Errorf("without %s, the host asks for %s", rule, asked)
				}
				do(t, l.Server, "ACL SETUSER "+store+" "+rule)
			}
			e2e.SameIDs(t, "runs of the refused hosts", l.RunIDs(), nil)
			l.Work()
			l.AwaitSuccess(limit, ids...)
		})
	}
}

func TestTheACLsInARefusalSuffice(t *testing.T) {
	t.Parallel()
	l, store := newLabOn(t, e2e.NewRedis(testredis.Start(t, e2e.DurableRedis...)), idempotency, rateLimit), testredis.Start(t)
	for _, name := range []string{"state", "tracking"} { // The process needs the first.
		l.store(name, addUser(t, store, name, "on >secret"))
		do(t, store, "ACL SETUSER "+name+" "+strings.Join(l.refusal(l.Work()), " "))
	}
	l.useEveryFeature()
}

func TestTheACLsInTheRefusalsOfAWorkerAndAPublisherSuffice(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"priority: none", "priority: levels", "ordering: key"} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, setting)
			config := l.ReadConfig()
			useNew := func(user string) {
				l.Configure(strings.Replace(config, l.Server.URL(), addUser(t, l.Server, user, "on >secret"), 1))
			}
			useNew("publisher")
			refused := l.Start(l.Binary, nil, "publish", "--process=play", "--type=play.job")
			do(t, l.Server, "ACL SETUSER publisher "+strings.Join(l.refusal(refused), " "))
			retried := `--payload={"do":["RETRY","SUCCESS"]}`
			ids := []string{l.Publish("--meta=partitionKey=a", retried), l.Publish("--delay=1s")}
			// A worker without levels moves this job to its own list.
			do(t, l.Server, "LPUSH dq:ready:{play}:high "+e2e.Envelope("urgent", "play.job", "{}"))

			useNew("worker")
			do(t, l.Server, "ACL SETUSER worker "+strings.Join(l.refusal(l.Work()), " "))
			l.Work()
			l.AwaitSuccess(limit, append(ids, "urgent")...)
		})
	}
}

func TestAStoreThatIsDownAtTheStartIsCheckedWhenItReturns(t *testing.T) {
	t.Parallel()
	l, store := newLab(t), testredis.Start(t, "--user", "state", "on", ">secret", "~*", "+@all", "-hlen")
	l.store("state", "redis://state:secret@"+store.Addr)
	store.Kill()
	host := l.Work()
	l.AwaitSuccess(limit, l.push(1)...)
	store.Restart()
	if asked := l.refusal(host); !slices.Equal(asked, []string{"+hlen"}) {
		t.Errorf("the host asks for %s", asked)
	}
}

func TestAPermissionThatIsRevokedLaterIsAnOutage(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]string{"keys": "resetkeys", "SET": "-set"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, idempotency)
			l.store("state", addUser(t, l.Server, "state", "on >secret ~* +@all"))
			host := l.Work()
			l.AwaitSuccess(limit, l.push(1)...)
			do(t, l.Server, "ACL SETUSER state "+rules)
			e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusServiceUnavailable, limit)
			e2e.AwaitLog(t, limit, host, "ACL SETUSER")
			ids := l.push(5)
			do(t, l.Server, "ACL SETUSER state allkeys +@all")
			l.AwaitSuccess(limit, ids...)
			e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
		})
	}
}

func TestAProducerThatMayNotListItsUniqueKeyIsToldTheACL(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.store("state", addUser(t, l.Server, "state", "on >secret ~* +@all -zadd"))
	publish := []string{"publish", "--process=play", "--type=play.job", "--meta=uniqueKey=k", "--meta=uniqueUntil=finished"}
	code, _, stderr := l.Run(l.Binary, publish...)
	if code == 0 || !strings.Contains(stderr, "+zadd") || l.Contents("play").Waiting() > 0 {
		t.Fatalf("exit code %d: %s", code, stderr)
	}
	do(t, l.Server, "ACL SETUSER state +zadd")
	id := l.Command(publish...)
	l.Work()
	l.AwaitSuccess(limit, id)
}

func TestStoreACLsCoverEveryFeature(t *testing.T) {
	t.Parallel()
	l, store := newLabOn(t, e2e.NewRedis(testredis.Start(t, e2e.DurableRedis...)), idempotency, rateLimit), testredis.Start(t)
	for name := range optionalRules {
		l.store(name, addUser(t, store, name, documentedACL(t, "reference/redis.md", name)))
	}
	l.useEveryFeature()
	denials, err := store.Client().ACLLog(t.Context(), 100).Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, denial := range denials {
		if denial.Object != "info" && denial.Object != "config|get" {
			t.Errorf("user %s was denied %s", denial.Username, denial.Object)
		}
	}
}

func (l *lab) useEveryFeature() {
	l.Append(`schedules: {tick: {every: 1s, process: play, type: play.job}}
handlers: {report: {exec: {command: [printf, '%s\n', '{"log":"step one"}', '{"status":"SUCCESS"}']}}}
`)
	l.Command("doctor")
	l.Command("jobs", "cancel", l.Publish("--meta=uniqueKey=k"))
	unique, delayed, report := l.Publish("--meta=uniqueKey=k"), l.Publish("--delay=1h"), l.Publish("--type=report")
	host := l.Work()
	l.Command("jobs", "retry", delayed)
	l.AwaitState("complete", unique, delayed, report)
	if log := l.Command("jobs", "logs", report); !strings.Contains(log, "step one") {
		l.T.Errorf("the job's log is %q", log)
	}
	l.Command("jobs", "rm", report)
	e2e.Eventually(l.T, limit, "a tick has run", func() bool { return strings.Contains(fmt.Sprint(l.RunIDs()), "sched_tick") })
	l.Command("schedules", "ls")
	host.Stop(limit)
}
