package web

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func interrupt(t *testing.T, program *e2e.Program) {
	t.Helper()
	program.Signal(syscall.SIGINT)
	if code := program.Wait(webtest.Patience); code != 0 {
		t.Errorf("exit code %d after an interrupt", code)
	}
}

func TestServePublishesAndPausesWithoutConsuming(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "  mail: {transport: redis, queue: mail, types: [mail.*]}\nadmin: {token: first}\n")
	lab.Edit("transports: {", `transports: {unused: {url: "redis://user:hunter2@`+lab.Server.Addr+`"}, `)
	program := lab.Start(e2e.Stock, nil, "serve", "--listen=127.0.0.1:0")
	c := webtest.Client{T: t, Base: "http://" + program.AdminAddr(), Token: "first"}

	c.Expect("GET /readyz", "", `{"ready":true,"processes":[]}`)
	c.Call("GET /api/v1/jobs", "", 422) // tracking is off
	c.Call("POST /api/v1/jobs", `{"type":"sms"}`, 201)
	c.Call("POST /kue/job", `{"type":"mail.send"}`, 400) // both processes take it
	c.Call("POST /kue/job?process=mail", `{"type":"mail.send"}`, 200)
	c.Expect("POST /api/v1/processes/mail/pause", "", `{"paused":true}`)
	c.Await("/api/v1/stats", `{"processes":[{"ready":1,"paused":false,"state":null},{"ready":1,"paused":true}]}`)
	if got := c.Call("GET /api/v1/transports", "", 200); strings.Contains(got, "hunter2") {
		t.Errorf("the password is not masked: %s", got)
	}

	stream := c.Send("GET /api/v1/stats/stream", "")
	lab.Edit("token: first", "token: second, read_only: true")
	program.Signal(syscall.SIGHUP)
	c.Read(stream) // ends with the old token
	c.Call("GET /api/v1/info", "", 401)
	c.Token = "second"
	c.Await("/api/v1/info", `{"read_only":true}`)
	c.Call("POST /api/v1/jobs", `{"type":"sms"}`, 403)
	interrupt(t, program)
}

func TestSQLDeadLettersAreServed(t *testing.T) {
	t.Parallel()
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		lab := webtest.RedisLab(t, fmt.Sprintf(`
databases: {main: {url: %q}}
defaults: {unregistered: dead, dead_letter: {driver: sql, database: main}}
handlers: {known: {log: {}}}
admin: {listen: "127.0.0.1:0"}
`, server.Migrated(t).URL))
		program := lab.Start(e2e.Stock, nil, "run", "--all")
		c := webtest.Local(t, program.AdminAddr())
		for _, id := range []string{"a", "b", "c"} {
			c.Call("POST /api/v1/jobs", `{"type":"unknown","id":"`+id+`"}`, 201)
		}
		c.Await("/api/v1/stats", `{"processes":[{"dead":3}]}`)
		c.Expect("POST "+webtest.DeadPath+"/purge", `{"ids":["a","c"]}`, `{"count":2}`)
		c.Expect("POST "+webtest.DeadPath+"/replay", `{"all":true}`, `{"count":1}`)
		c.Await(webtest.DeadPath, `{"items":[{"id":"b","reason":"unregistered","replayed":1}]}`)
		interrupt(t, program)
	})
}

func TestDemoUIKeepsJobsRunning(t *testing.T) {
	t.Parallel()
	testenv.NotShort(t)
	var out e2e.Buffer
	program := e2e.NewBareLab(t, nil).StartInto(&out, e2e.Stock, "demo", "--ui", "--listen=127.0.0.1:0")
	c := webtest.Client{T: t, Token: e2e.MadeToken()}
	e2e.Eventually(t, webtest.Patience, "the address is printed", func() bool {
		c.Base = regexp.MustCompile(`http://[\d.:]+`).FindString(out.String())
		return c.Base != ""
	})
	for _, process := range []string{"orders", "search"} {
		c.Await("/api/v1/jobs?state=complete&limit=2&process="+process, `{"items":[{},{}]}`)
	}
	c.Await("/api/v1/hosts", `{"scope":"all_hosts","hosts":[{},{},{}],"warnings":[]}`)
	c.Await("/api/v1/schedules?source=runtime", `{"items":[{},{}]}`)
	c.Await("/api/v1/limits", `{"items":[{"process":"webhooks"}]}`)
	week := webtest.Decode[struct{ Points []struct{ Completed int } }](t, c.Call("GET /api/v1/history?range=1w", "", 200))
	if week.Points[0].Completed == 0 {
		t.Error("the week has no sample history")
	}
	interrupt(t, program)
}
