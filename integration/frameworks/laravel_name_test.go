package frameworks

import "testing"

// The add-ons are stand-ins. Telescope reads its config while it boots, and Nightwatch listens to CommandStarting.
func TestLaravelWorkerIsQueueWorkForAddOnsAndKeepsItsNameForTheApplication(t *testing.T) {
	shop := newProject(t, startNewestLaravelServers(t), "Shop", "LOG_COMMANDS=true")
	shop.write("config/telescope.php", "<?php return ['ignore_commands' => ['inspire']];")
	shop.replace("composer.json", `"files":`, `"classmap": ["addons/"], "files":`)
	shop.install("consumer-redis")
	shop.dispatch("job", "succeed", "")
	shop.run("php artisan consumer:run --max-jobs=1")
	shop.expect("job", "1 succeed")
	shop.expect("command", "boots as consumer:work", "Telescope ignores inspire,consumer:work", "Nightwatch records queue:work",
		"CommandStarting consumer:work", "CommandFinished consumer:work")
}
