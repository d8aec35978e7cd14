package frameworks

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// wantOutput runs a command, whose output must have all the parts.
func (p *project) wantOutput(line string, parts ...string) {
	p.t.Helper()
	output := p.run(line)
	for _, part := range parts {
		if !strings.Contains(output, part) {
			p.t.Errorf("%s lacks %q:\n%s", line, part, output)
		}
	}
}

// php returns a command that runs code in the application.
func php(code string) string {
	return `php -r 'require "vendor/autoload.php"; (require "bootstrap/app.php")->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap(); ` + code + `'`
}

func (p *project) switchConnection(stock, ours string) {
	p.replace(".env", "QUEUE_CONNECTION="+stock+"\n", "")
	p.install(ours)
}

func TestLaravelNamesAndMovesTheJobsOfItsOwnQueue(t *testing.T) {
	eachLaravelBroker(t, func(t *testing.T, servers laravelServers, stock, ours string) {
		shop := newProject(t, servers, "Shop", "QUEUE_CONNECTION="+stock)
		blog := newProject(t, servers, "Blog", "QUEUE_CONNECTION="+stock)
		blog.post("/reports/blog/2")
		shop.dispatch("retried", "release,succeed", `"tries":2`)
		shop.run("php artisan queue:work --once")
		shop.dispatch("running", "await", `"queue":"video"`)
		shop.start("queue:work --queue=video")
		shop.await("running", 1)
		shop.run(php(`app("queue")->pushRaw("no JSON");`))
		shop.post("/reports/left/40")
		shop.post("/reports/later/3?delay=3600&queue=mail")

		shop.switchConnection(stock, ours)
		host := shop.startHost("")
		awaitLog(t, host, "42 in default, 3 in mail. Unless queue:work runs them, move them with: php artisan consumer:move "+stock, 1)
		shop.wantOutput("php artisan consumer:move "+stock, "default: 41 moved; 1 left", "mail: 3 moved", "video: 0 moved; 1 running")
		shop.wantOutput("php artisan consumer:move "+stock, "Moved in all: 0")
		shop.expect("retried", "1 release", "2 succeed")
		if got := countReports(shop, "Shop", "left", 40); got != "40 in the right release" {
			t.Errorf("the moved jobs: %s", got)
		}
		shop.wantOutput(php(`echo "delayed: ", app("queue")->delayedSize("mail");`), "delayed: 3")
		blog.wantOutput(php(`echo "waiting: ", app("queue")->size();`), "waiting: 2")
	})
}

func TestLaravelMoveSurvivesAKill(t *testing.T) {
	eachLaravelBroker(t, func(t *testing.T, servers laravelServers, stock, _ string) {
		shop := newProject(t, servers, "Shop", "QUEUE_CONNECTION="+stock)
		shop.post("/reports/left/20")
		shop.switchConnection(stock, "consumer-postgres")
		// The eleventh insert hangs until the command is killed, and is then rolled back.
		shop.db.Exec(`CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS
			$$BEGIN PERFORM pg_sleep(600) WHERE (SELECT count(*) FROM consumer_jobs) = 10; RETURN NEW; END$$;
			CREATE TRIGGER hang BEFORE INSERT ON consumer_jobs FOR EACH ROW EXECUTE FUNCTION hang()`)
		const hanging = " FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
		move := shop.start("consumer:move " + stock)
		e2e.Eventually(t, Patience, "the move hangs", func() bool { return len(shop.db.Column("SELECT pid"+hanging)) == 1 })
		move.Signal(syscall.SIGKILL)
		shop.db.Exec("SELECT pg_terminate_backend(pid)" + hanging + "; DROP TRIGGER hang ON consumer_jobs")

		shop.wantOutput("php artisan consumer:move "+stock, "default: 10 moved\n")
		counts := shop.db.Column("SELECT count(*) || ' ' || count(DISTINCT body) FROM consumer_jobs")
		if counts[0] != "20 20" {
			t.Errorf("all and different jobs: %s", counts)
		}
	})
}

func TestLaravelTakesNoJobOverHTTPWithoutAToken(t *testing.T) {
	requireLaravel(t)
	shop := newProject(t, startLaravelServers(t), "Shop")
	shop.install("consumer-redis")
	const token = "0123456789abcdef"
	publish := func(token string) int {
		address := regexp.MustCompile(`"dashboard":"([^"]+)`).FindStringSubmatch(shop.startHost("").Stderr.String())[1]
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"api/v1/jobs", strings.NewReader(`{"process":"default","type":"any"}`))
		testenv.Must(shop.t, err)
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := http.DefaultClient.Do(request)
		testenv.Must(shop.t, err)
		testenv.Must(shop.t, response.Body.Close())
		return response.StatusCode
	}
	if status := publish(e2e.MadeToken()); status != http.StatusForbidden {
		t.Errorf("a host without a configured token answers %d", status)
	}
	shop.write("consumer.yaml", "admin: {token: "+token+"}")
	if status := publish(token); status/100 != 2 {
		t.Errorf("a host with that token answers %d", status)
	}
}

func TestLaravelBusyHostLeavesUrgentJobsToAnIdleOne(t *testing.T) {
	eachHostedLaravel(t, func(_ *testing.T, shop *project) {
		shop.startHost("--queue=high,default --workers=2")
		defer shop.note("long gate", "open")
		for range 2 {
			shop.dispatch("long", "await", `"timeout":600`)
		}
		shop.await("long", 2)
		shop.post("/reports/urgent/20?queue=high")
		shop.startHost("--queue=high,default --workers=2")
		shop.await("urgent", 20)
		// A host also returns a job that has waited for a minute.
		spread, err := strconv.Atoi(shop.db.Column("SELECT extract(epoch FROM max(at) - min(at))::int FROM notes WHERE subject = 'urgent'")[0])
		if err != nil || spread > 20 {
			shop.t.Errorf("the urgent jobs ran over %d s: %v", spread, err)
		}
	})
}
