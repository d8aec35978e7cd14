package web

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func interrupt(t *testing.T, program *e2e.Program) {
	t.Helper()
	program.Signal(syscall.SIGINT)
	if code := program.Wait(patience); code != 0 {
		t.Errorf("exit code %d after an interrupt", code)
	}
}

func TestServePublishesAndPausesWithoutConsuming(t *testing.T) {
	t.Parallel()
	lab := redisLab(t, "  mail: {transport: redis, queue: mail, types: [mail.*]}\nadmin: {token: first}\n")
	lab.Edit("transports: {", `transports: {unused: {url: "redis://user:hunter2@`+lab.Server.Addr+`"}, `)
	program := lab.Start(e2e.Stock, nil, "serve", "--listen=127.0.0.1:0")
	c := client{t: t, base: "http://" + program.AdminAddr(), token: "first"}

	c.expect("GET /readyz", "", `{"ready":true,"processes":[]}`)
	c.call("GET /api/v1/jobs", "", 422) // tracking is off
	c.call("POST /api/v1/jobs", `{"type":"sms"}`, 201)
	c.call("POST /kue/job", `{"type":"mail.send"}`, 400) // both processes take it
	c.call("POST /kue/job?process=mail", `{"type":"mail.send"}`, 200)
	c.expect("POST /api/v1/processes/mail/pause", "", `{"paused":true}`)
	c.await("/api/v1/stats", `{"processes":[{"ready":1,"paused":false,"state":null},{"ready":1,"paused":true}]}`)
	if got := c.call("GET /api/v1/transports", "", 200); strings.Contains(got, "hunter2") {
		t.Errorf("the password is not masked: %s", got)
	}

	stream := c.send("GET /api/v1/stats/stream", "")
	lab.Edit("token: first", "token: second, read_only: true")
	program.Signal(syscall.SIGHUP)
	c.read(stream) // ends with the old token
	c.call("GET /api/v1/info", "", 401)
	c.token = "second"
	c.await("/api/v1/info", `{"read_only":true}`)
	c.call("POST /api/v1/jobs", `{"type":"sms"}`, 403)
	interrupt(t, program)
}

func TestSQLDeadLettersAreServed(t *testing.T) {
	t.Parallel()
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		lab := redisLab(t, fmt.Sprintf(`
databases: {main: {url: %q}}
defaults: {dead_letter: {driver: sql, database: main}}
handlers: {known: {log: {}}}
admin: {listen: "127.0.0.1:0"}
`, server.Migrated(t).URL))
		program := lab.Start(e2e.Stock, nil, "run", "--all")
		c := client{t: t, base: "http://" + program.AdminAddr()}
		for _, id := range []string{"a", "b", "c"} {
			c.call("POST /api/v1/jobs", `{"type":"unknown","id":"`+id+`"}`, 201)
		}
		c.await("/api/v1/stats", `{"processes":[{"dead":3}]}`)
		c.expect("POST "+deadPath+"/purge", `{"ids":["a","c"]}`, `{"count":2}`)
		c.expect("POST "+deadPath+"/replay", `{"all":true}`, `{"count":1}`)
		c.await(deadPath, `{"items":[{"id":"b","reason":"unregistered","replayed":1}]}`)
		interrupt(t, program)
	})
}

func TestDemoUIKeepsJobsRunning(t *testing.T) {
	t.Parallel()
	testenv.NotShort(t)
	var out e2e.Buffer
	program := e2e.NewBareLab(t, nil).StartInto(&out, e2e.Stock, "demo", "--ui", "--listen=127.0.0.1:0")
	c := client{t: t}
	e2e.Eventually(t, patience, "the address is printed", func() bool {
		c.base = regexp.MustCompile(`http://[\d.:]+`).FindString(out.String())
		return c.base != ""
	})
	for _, process := range []string{"orders", "search"} {
		c.await("/api/v1/jobs?state=complete&limit=2&process="+process, `{"items":[{},{}]}`)
	}
	c.await("/api/v1/hosts", `{"scope":"all_hosts","hosts":[{},{},{}],"warnings":[]}`)
	c.await("/api/v1/schedules?source=runtime", `{"items":[{},{}]}`)
	c.await("/api/v1/limits", `{"items":[{"process":"webhooks"}]}`)
	week := decode[struct{ Points []struct{ Completed int } }](t, c.call("GET /api/v1/history?range=1w", "", 200))
	if week.Points[0].Completed == 0 {
		t.Error("the week has no sample history")
	}
	interrupt(t, program)
}
