package testserver

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Image is the container image that runs a broker's programs; "" runs local programs. The container
// shares the host's network and temporary directory, so clients reach the server in the same way.
// Linux only.
type Image string

// ImageOf returns a broker's image from CONSUMER_TEST_IMAGES, a list like
// "redis=redis:7.0,kafka=apache/kafka:4.3.1". Brokers are named as in CONSUMER_REQUIRE_BROKERS.
func ImageOf(broker string) Image {
	for _, entry := range list("CONSUMER_TEST_IMAGES") {
		if image, ok := strings.CutPrefix(entry, broker+"="); ok {
			return Image(image)
		}
	}
	return ""
}

// containerScript creates a container from its arguments and runs it. The watchdog removes the
// container, whether or not it has started.
var containerScript = `docker create --rm --name "$0" --ulimit nofile="$(ulimit -Hn)" "$@" >/dev/null || exit
set -- docker start --attach "$0"
` + watchdog(`docker rm --force --volumes "$0"`)

// start runs args in a container.
func (i Image) start(out io.Writer, env, args []string) (*Process, error) {
	name, tmp := "consumer-test-"+strings.ToLower(rand.Text()), os.TempDir()
	create := []string{
		"-c", containerScript, name, "--network=host", "--log-driver=none", "--volume=" + tmp + ":" + tmp,
		fmt.Sprintf("--user=%d:%d", os.Getuid(), os.Getgid()), "--entrypoint=" + args[0],
		"--volume=/etc/passwd:/etc/passwd:ro", // PostgreSQL needs a name for its user.
	}
	// The shared servers can have another temporary directory, and their tools need its files.
	shared := os.Getenv(SharedVariable)
	if shared != "" {
		create = append(create, "--volume="+shared+":"+shared)
	}
	for _, entry := range env {
		create = append(create, "--env="+entry)
	}
	return (&Process{cmd: exec.Command("sh", slices.Concat(create, []string{string(i)}, args[1:])...), container: name}).start(out)
}
