package testrabbit

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Release is a RabbitMQ release, named as in CONSUMER_REQUIRE_BROKERS.
type Release string

// The tested releases. Server.Version has the exact version.
const (
	V3 Release = "amqp"  // 3.10, Debian 12's
	V4 Release = "amqp4" // 4.2, conda-forge's
)

// debianBin holds Debian's programs. Their wrappers in PATH switch to the service's user.
const debianBin = "/usr/lib/rabbitmq/bin/"

// commands are the programs of one release.
type commands struct {
	server, ctl, epmd string
	image             testserver.Image
}

// find returns the release's programs, or calls testserver.Missing.
func (r Release) find(t testing.TB) commands {
	t.Helper()
	testenv.Transport(t, "amqp")
	if r != V3 {
		testenv.Full(t)
	}
	c, err := r.lookPath()
	if err == nil {
		return c
	}
	testserver.Missing(t, string(r), err.Error())
	return c
}

// lookPath finds the release's image, or the programs that scripts/brokers.sh installs.
func (r Release) lookPath() (commands, error) {
	plain := commands{server: "rabbitmq-server", ctl: "rabbitmqctl", epmd: "epmd"}
	plain.image = testserver.ImageOf(string(r))
	if plain.image != "" {
		return plain, nil
	}
	candidates := []commands{{server: debianBin + "rabbitmq-server", ctl: debianBin + "rabbitmqctl", epmd: "epmd"}, plain}
	target := "rabbitmq"
	if r == V4 {
		candidates = []commands{{server: "rabbitmq4-server", ctl: "rabbitmq4ctl", epmd: "rabbitmq4-epmd"}}
		target = "rabbitmq4"
	}
	for _, c := range candidates {
		if _, err := exec.LookPath(c.server); err == nil {
			return c, nil
		}
	}
	return commands{}, fmt.Errorf("%s: %w: put the output of scripts/brokers.sh %s in front of PATH", candidates[len(candidates)-1].server, exec.ErrNotFound, target)
}
