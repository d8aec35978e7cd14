package frameworks

import "testing"

// Telescope reads the name from the process's arguments while it boots, and Nightwatch from CommandStarting.
func TestLaravelWorkerHasTheNameByWhichAddOnsKnowQueueWork(t *testing.T) {
	t.Parallel()
	t.Run("Oldest", func(t *testing.T) {
		requireLaravel(t)
		// Laravel 8 takes the event's name from the command line.
		wantWorkerNames(t, startLaravelServers(t), "consumer:work")
	})
	t.Run("Newest", func(t *testing.T) { wantWorkerNames(t, startNewestLaravelServers(t), "queue:work") })
}

func wantWorkerNames(t *testing.T, servers laravelServers, inEvents string) {
	shop := newProject(t, servers, "Shop", "QUEUE_CONNECTION=redis", "LOG_COMMANDS=true")
	shop.dispatch("stock", "succeed", "")
	shop.run("php artisan queue:work --max-jobs=1")
	shop.expect("command", "boots as queue:work", "CommandStarting queue:work", "CommandFinished queue:work")

	shop.db.Exec("TRUNCATE notes")
	shop.switchConnection("redis", "consumer-redis")
	shop.dispatch("moved", "succeed", "")
	shop.run("php artisan consumer:run --max-jobs=1")
	shop.expect("moved", "1 succeed")
	shop.expect("command", "boots as queue:work", "CommandStarting "+inEvents, "CommandFinished "+inEvents)
}
