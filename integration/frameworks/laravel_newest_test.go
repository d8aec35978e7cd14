package frameworks

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

func TestTheFirstExampleOfLaravelRunsOnTheNewestVersion(t *testing.T) {
	shop := newProject(t, startNewestLaravelServers(t), "Shop")
	testserver.TellVersion(t, "Laravel", shop.run(php(`echo app()->version();`)))
	shop.install(fromPage(t, "guide/laravel.md", "Set `QUEUE_CONNECTION=(.*?)`"))
	shop.post("/reports/first/5")
	shop.startHost(fromPage(t, "guide/laravel.md", "\nphp artisan consumer:run (.*?)\n"))
	shop.expect("first", slices.Repeat([]string{shop.report("Shop")}, 5)...)
}

func TestLaravelHostFollowsAForwardedQueue(t *testing.T) {
	eachNewestLaravel(t, func(t *testing.T, shop *project) {
		shop.run("php artisan queue:restart")
		shop.run("php artisan queue:pause former")
		host := shop.start("consumer:run --queue=former")
		awaitLog(t, host, "worker.pause_changed", 1)
		shop.post("/reports/backlog/2?queue=former")

		shop.write(".env", shop.read(".env")+"FORWARD_TO=latter\n")
		shop.run("php artisan queue:restart")
		code := host.Wait(Patience)
		if code != 0 || !strings.Contains(host.Stderr.String(), "must be started again") {
			t.Fatalf("exit code %d: %s", code, host.Stderr.Tail())
		}

		host = shop.start("consumer:run --queue=former")
		awaitLog(t, host, "worker.pause_changed", 2)
		shop.post("/reports/forwarded/3?queue=former")
		shop.wantOutput(php(`echo app("queue")->size("latter"), " of ", app("queue")->totalSize();`), "3 of 5")
		shop.run("php artisan queue:resume former")
		shop.await("backlog", 2)
		shop.await("forwarded", 3)
		host.Stop(Patience)
	})
}

func TestLaravelMoveKeepsAQueuePaused(t *testing.T) {
	shop := newProject(t, startNewestLaravelServers(t), "Shop", "QUEUE_CONNECTION=redis")
	shop.post("/reports/paused/2?queue=high")
	shop.post("/reports/other/2")
	shop.run("php artisan queue:pause high")
	shop.switchConnection("redis", "consumer-redis")
	const resume = "php artisan queue:resume consumer-redis:high"
	shop.wantOutput("php artisan consumer:move redis", "default: 2 moved\n", "high: 2 moved; paused until you run: "+resume)
	shop.startHost("--queue=high,default")
	shop.await("other", 2)
	shop.note("paused", "resume")
	shop.run(resume)
	shop.run("php artisan consumer:move redis --queue=high")
	shop.post("/reports/paused/1?queue=high")
	report := shop.report("Shop")
	shop.expect("paused", "resume", report, report, report)
}

func TestLaravelMoveFindsTheQueuesOfARedisCluster(t *testing.T) {
	t.Parallel()
	for _, client := range []string{"phpredis", "predis"} {
		t.Run(client, func(t *testing.T) {
			shop := newProject(t, startNewestLaravelServers(t), "Shop", "QUEUE_CONNECTION=redis")
			cluster := testredis.StartCluster(t, false)
			nodes := fmt.Sprintf("'clusters' => ['default' => [['host' => '127.0.0.1', 'port' => %s]]]", port(cluster.Nodes[0].Addr))
			shop.replace("config/database.php", "'default' => $redis(0)", nodes)
			shop.replace("config/database.php", "'options' => [", "'options' => ['cluster' => 'redis', ")
			shop.replace("config/database.php", "? 'phpredis'", "? '"+client+"'")
			// The queues a, b and c are on three nodes.
			queues := []string{"default", "a", "b", "c", "video:hd", "{mail}", "former"}
			for _, queue := range queues {
				shop.post("/reports/moved/1?queue=" + queue)
			}
			shop.switchConnection("redis", "consumer-redis")
			shop.write(".env", shop.read(".env")+"FORWARD_TO=a\n")
			// A host makes its names known, so that {mail} keeps its braces.
			shop.startHost("--queue={mail}").Stop(Patience)
			shop.wantOutput("php artisan consumer:move redis --queue=default", "default: 1 moved")
			shop.wantOutput("php artisan consumer:move redis", "\nb: 1 moved", "{mail}: 1 moved", "Moved in all: 6")
			shop.wantOutput(php(`echo "total: ", app("queue")->totalSize();`), "total: 7")
			shop.startHost("--queue=" + strings.Join(queues, ","))
			shop.expect("moved", slices.Repeat([]string{shop.report("Shop")}, len(queues))...)
		})
	}
}

func TestLaravelQueueListenSaysWhatToRun(t *testing.T) {
	shop := newProject(t, startNewestLaravelServers(t), "Shop")
	shop.install("consumer-redis")
	// A new application logs to a file.
	shop.replace("config/logging.php", "'driver' => 'errorlog'", "'driver' => 'single', 'path' => storage_path('log')")
	awaitLog(t, shop.start("queue:listen --tries=1 --timeout=0 >&2"), "use `php artisan consumer:run`", 1)
}

func TestLaravelWorkerWithAddedParametersRunsOrIsRefusedByVersion(t *testing.T) {
	shop := newProject(t, startNewestLaravelServers(t), "Shop")
	shop.install("consumer-redis")
	// The application loads an edited copy of Laravel's worker, which stands for a later release.
	shop.run(php(`copy((new ReflectionClass(app("queue.worker")))->getFileName(), "bootstrap/Worker.php");`))
	shop.write("bootstrap/framework.php", shop.read("bootstrap/framework.php")+"require __DIR__ . '/Worker.php';\n")
	shop.replace("bootstrap/Worker.php", "function runJob($job, $connectionName, WorkerOptions $options",
		"function runJob($queue, $connectionName, $job, WorkerOptions $options, int $added = 1")
	shop.dispatch("tolerated", "succeed", "")
	shop.run("php artisan consumer:run --max-jobs=1")
	shop.expect("tolerated", "1 succeed")

	shop.replace("bootstrap/Worker.php", "$added = 1", "$added")
	version := strings.Replace(shop.run("php artisan --version"), "Framework ", "", 1)
	output, err := shop.try("php artisan consumer:run")
	want := "cannot run jobs on " + version + `: Illuminate\Queue\Worker::runJob() requires the unknown argument $added`
	if err == nil || !strings.Contains(output, want) {
		t.Errorf("%v: %s", err, output)
	}
}
