package node

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestClientManagesSchedulesAndReschedulesJobs(t *testing.T) {
	h := newProject(t).start(application)
	for _, scenario := range []string{"schedules", "reschedule"} {
		contains(t, h.run("node", "client.js", "http://"+h.AdminAddr(), scenario), "real and fake agree")
	}
}

func TestWaitReportsAResultThatWasNotStored(t *testing.T) {
	h := newProject(t).start(application)
	contains(t, h.run("node", "client.js", "http://"+h.AdminAddr(), "large"), "ResultNotStored", "tracking.max_value_size")
}

// checkEnvelope checks the job "full" of publish.js against what a Go program would store.
func checkEnvelope(t *testing.T, body string) {
	t.Helper()
	job, err := core.Decode([]byte(body))
	must(t, err)
	contains(t, body, fmt.Sprintf(`"createdAtUs":%d`, job.CreatedAt))
	priority, _ := job.Meta.Priority()
	got := fmt.Sprintln(job.ID, job.Type, string(job.Payload), job.Attempt, job.MaxAttempts, priority)
	want := fmt.Sprintln("full", "echo", `{"text":"世界 😀 ' \\ ? $1","n":9007199254740993}`, 1, 1, core.PriorityHigh)
	if got != want || string(job.Append(nil)) != body {
		t.Errorf("got %swant %sfrom %s", got, want, body)
	}
}

func TestOutboxInsertsInTheApplicationsTransaction(t *testing.T) {
	p := newProject(t)
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		p.t = t
		drivers := []string{"pg", "function"}
		if server.Migrated(t).Dialect == database.MySQL {
			drivers = []string{"mysql2", "mysql2/promise"}
		}
		for _, driver := range drivers {
			db := server.Migrated(t)
			p.run("node", "publish.js", driver, db.URL)
			rows := db.Column("SELECT concat(process, ' ', delay_ms) FROM consumer_outbox ORDER BY id")
			if len(rows) != 1202 || rows[0] != "play 0" || rows[1] != "другой 60000" {
				t.Fatalf("%s inserted %d rows, beginning with %.2q", driver, len(rows), rows)
			}
			checkEnvelope(t, db.Column("SELECT job FROM consumer_outbox ORDER BY id")[0])
		}
	})
}

func TestRedisQueueWritesJobsThatALaterHostRuns(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"ioredis", "redis"} {
		t.Run(driver, func(t *testing.T) {
			p := newProject(t)
			lab := e2e.NewRedisLab(t, fmt.Sprintf(config, concurrent))
			lab.Dir = p.dir
			p.run("node", "publish.js", driver, lab.Server.URL())
			checkEnvelope(t, e2e.RedisList(lab, "dq:ready:{play}:high")[0])
			var numbers []int
			for _, body := range e2e.RedisList(lab, "dq:ready:{play}") {
				var job struct{ Payload struct{ N int } }
				must(t, json.Unmarshal([]byte(body), &job))
				numbers = append(numbers, job.Payload.N)
			}
			if !slices.Equal(numbers, e2e.Numbers(0, 1200)) || len(lab.Contents("play").Delayed) != 2 {
				t.Fatalf("want 1200 jobs in order and two delayed ones: %v", numbers)
			}
			h := host{project: p, lab: lab, Program: lab.Start(e2e.Stock, nil, "run", "--all")}
			h.await(2, "job.done", "twin")
			h.await(1203, "job.done", "")
		})
	}
}

func TestRedisQueueWorksOnACluster(t *testing.T) {
	p := newProject(t)
	cluster := testredis.StartCluster(t, false)
	client := cluster.Client()
	for i, driver := range []string{"ioredis-cluster", "redis-cluster"} {
		p.run("node", "publish.js", driver, strings.Replace(cluster.URL(), "+cluster", "", 1))
		ready, delayed := client.LLen(t.Context(), "dq:ready:{play}").Val(), client.ZCard(t.Context(), "dq:delay:{play}").Val()
		if runs := int64(i + 1); ready != 1200*runs || delayed != 2*runs {
			t.Errorf("%s: %d jobs are ready and %d delayed", driver, ready, delayed)
		}
	}
}
