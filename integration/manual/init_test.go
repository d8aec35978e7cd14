package manual_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
)

// eachTransport runs a parallel subtest for each value of init's --transport.
func eachTransport(t *testing.T, test func(t *testing.T, transport string)) {
	for _, broker := range scaffold.Brokers() {
		t.Run(broker.Name, func(t *testing.T) {
			t.Parallel()
			test(t, broker.Name)
		})
	}
}

func TestThePrintedStepsGiveAGreenStatusAndAListedJob(t *testing.T) {
	t.Parallel()
	interpreters := map[string]string{"plain": "sh", "go": "go", "php": "php", "python": "python3", "node": "node"}
	eachTransport(t, func(t *testing.T, transport string) {
		for language, interpreter := range interpreters {
			t.Run(language, func(t *testing.T) {
				if language != "plain" || transport != "redis" {
					testenv.Full(t)
				}
				t.Parallel()
				needProgram(t, interpreter)
				flags := []string{"--transport=" + transport}
				if language != "plain" {
					flags = append(flags, "--"+language)
				}
				p := initProject(t, flags...)
				p.follow(p.terminals[0]...)
				listing := p.follow(p.terminals[1]...)

				job := p.awaitJobs("complete", 1)[0]
				if !strings.Contains(listing, job.ID) {
					t.Errorf("the last step does not list job %s:\n%s", job.ID, listing)
				}
				if want := core.DefaultRetryPolicy().MaxAttempts; job.MaxAttempts != want {
					t.Errorf("the job has %d attempts, want %d", job.MaxAttempts, want)
				}
				p.expectGreenStatus()
				p.expectGreenDashboard("job-" + transport)
				if language == "plain" {
					expectEveryReportToWork(p)
				}
			})
		}
	})
}

func TestANewProjectRunsOnARabbitMQWithoutAManagementURL(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	p := initProject(t, "--transport=amqp")
	p.compose("redis", "rabbitmq")
	p.env = append(p.env, "AMQP_MANAGEMENT_URL=")
	if values := p.command("consumer config show"); strings.Contains(values, ":15672") {
		t.Fatalf("the config names the API of another server:\n%s", values)
	}
	p.follow("consumer run --all", "consumer publish --type=demo.hello --process=job-amqp")
	p.awaitJobs("complete", 1)
	expectEveryReportToWork(p)
}

func TestTheTestOfANewProjectUsesItsConfigAndNoServer(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	p := initProject(t, "--transport=amqp", "--go")
	p.follow("go test -vet=off")
	p.command("sed -i.old s/job-amqp:/job-rabbit:/ consumer.yaml")
	if output := p.command("! go test -vet=off"); !strings.Contains(output, `no process is named "job-amqp"`) {
		t.Errorf("the test has printed:\n%s", output)
	}
}

func expectEveryReportToWork(p *project) {
	for _, command := range []string{
		"doctor", "stats", "failures", "history", "breakers ls", "dlq ls", "hosts", "limits", "list", "audit", "schedules ls", "workflows ls", "explain",
	} {
		p.command("consumer " + command)
	}
}

func TestADisabledProcessOfANewProjectRunsWithAGreenStatus(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for process, service := range map[string]string{"job-amqp": "rabbitmq", "job-kafka": "kafka"} {
		t.Run(process, func(t *testing.T) {
			t.Parallel()
			p := initProject(t)
			p.compose("redis", service)
			p.follow("consumer run --process="+process, "consumer publish --type=demo.hello --process="+process)
			p.awaitJobs("complete", 1)
			p.expectGreenStatus()
			p.expectGreenDashboard(process)
			for _, command := range []string{"consumer stats", "consumer failures -o json"} {
				e2e.Eventually(t, patience, command+" covers the process", func() bool { return strings.Contains(p.command(command), process) })
			}
		})
	}
}

func TestANewProjectRunsEmbeddedWithAGreenDashboard(t *testing.T) {
	t.Parallel()
	eachTransport(t, func(t *testing.T, transport string) {
		p := initProject(t, "--transport="+transport)
		p.follow("consumer run --all --embedded")
		response, err := e2e.SignedIn.Post("http://"+p.address+"/api/v1/jobs", "application/json", strings.NewReader(`{"type":"demo.hello"}`))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		e2e.Eventually(t, patience, "the job is complete", func() bool {
			_, body := e2e.Get(p.address, "/api/v1/jobs")
			return strings.Contains(body, `"state":"complete"`)
		})
		p.expectGreenDashboard("job-" + transport)
	})
}

func TestTwoProjectsOnOneRedisDoNotSeeEachOther(t *testing.T) {
	t.Parallel()
	first, second := initProject(t), initProject(t)
	first.compose("redis")
	second.env = first.env
	first.command("consumer publish --process=job-redis --type=demo.hello")
	first.awaitJobs("inactive", 1)
	second.awaitJobs("inactive", 0)
	second.expectGreenStatus() // A shared queue would have a job and no worker.
}

// callingWorker fails each job for as long as the service at $SERVICE_URL does.
const callingWorker = `import os, urllib.request
from goconsumer import Worker
worker = Worker()
worker.handle("*")(lambda job: urllib.request.urlopen(os.environ["SERVICE_URL"]).status)
worker.run()
`

func TestTheJobsOfANewProjectSurviveATwoMinuteOutage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	needProgram(t, "python3")
	eachTransport(t, func(t *testing.T, transport string) {
		surviveOutage(initProject(t, "--python", "--transport="+transport), transport, 12)
	})
	t.Run("with a breaker that two jobs of each tenant cannot open", func(t *testing.T) {
		t.Parallel()
		p := initProject(t, "--python")
		p.Edit("defaults:\n", "defaults:\n  circuit_breaker: {by: meta.tenantId}\n")
		surviveOutage(p, "redis", 60)
	})
}

// surviveOutage publishes jobs of three types, two for each tenant. Their service is down for two minutes
// from its first call.
func surviveOutage(p *project, transport string, jobs int) {
	recovery := sync.OnceValue(func() time.Time { return time.Now().Add(2 * time.Minute) })
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if time.Now().Before(recovery()) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer service.Close()
	p.env = append(p.env, "SERVICE_URL="+service.URL, "no_proxy=127.0.0.1")
	p.WriteFile("worker.py", callingWorker)
	var lines strings.Builder
	for i := range jobs {
		fmt.Fprintf(&lines, `{"jobType":"call.%d","payload":{},"meta":{"tenantId":"t%d"}}`+"\n", i%3, i/2)
	}
	p.WriteFile("jobs.ndjson", lines.String())
	p.follow(p.terminals[0]...)
	p.command("consumer publish --file=jobs.ndjson --process=job-" + transport + " --wait-timeout=8m")

	for _, job := range p.awaitJobs("complete", jobs) {
		if job.Attempt < 2 {
			p.T.Errorf("job %s has not met the outage", job.ID)
		}
	}
	if letters := p.command("consumer dlq export"); letters != "" {
		p.T.Errorf("there are dead letters: %s", letters)
	}
}

func TestATypoInTheFirstHandlerIsOneStepFromItsTraceback(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	needProgram(t, "python3")
	p := initProject(t, "--python")
	p.WriteFile("worker.py", strings.Replace(read(t, "internal/ops/scaffold/files/python/worker.py"), "job.log(", "job.lgo(", 1))
	p.follow(p.terminals[0]...)
	p.command(`consumer publish --process=job-redis --type=order.close --payload='{"id":7}' --count=2`)

	for _, job := range p.awaitJobs("failed", 2) {
		shown := p.command("consumer jobs show " + job.ID)
		for _, want := range []string{"Traceback (most recent call last):\n", ", in close_order\n", "no attribute 'lgo'"} {
			if !strings.Contains(shown, want) {
				t.Errorf("jobs show lacks %q:\n%s", want, shown)
			}
		}
	}
}
