package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/testcontainers/testcontainers-go"
)

// remover removes a container once a process is gone, in whatever way it ended: where Ryuk
// is disabled nobody else would. Its arguments are docker, the container's name and the
// process. One that nobody has waited for yet (Z) is gone, too; and a container may have been
// in the making when its maker was killed, so it is removed once more.
const remover = `while kill -0 "$2" && ! grep -qs '^State:.Z' "/proc/$2/status"; do sleep 1; done
for pause in 0 5; do sleep $pause; "$0" rm --force --volumes "$1"; done`

// leash is the tie of a container to the process that it ends with.
type leash struct {
	// name is the name of the container.
	name   string
	shared bool
	owner  int
	cmd    *exec.Cmd // the remover, if there is one
}

// newLeash is for a container of the image that is published on the port.
func newLeash(image, port string, shared bool) *leash {
	name := "consumer-it-" + strings.NewReplacer("/", "-", ":", "-", "@", "-").Replace(image)
	if !shared {
		return &leash{name: fmt.Sprintf("%s-%s-%d", name, port, os.Getpid()), owner: os.Getpid()}
	}
	// go test runs the test processes of all packages. testcontainers' own id of a session
	// may differ between them: inside a container it changes with the clock. Several
	// machines may use one Docker.
	machine, _ := os.Hostname()
	return &leash{name: fmt.Sprintf("%s-%s-%d", name, machine, os.Getppid()), shared: true, owner: os.Getppid()}
}

var _ testcontainers.ContainerCustomizer = (*leash)(nil)

// Customize implements testcontainers.ContainerCustomizer.
func (l *leash) Customize(request *testcontainers.GenericContainerRequest) error {
	request.Name = l.name
	request.Reuse = l.shared
	if testcontainers.ReadConfig().Config.RyukDisabled {
		request.LifecycleHooks = append(request.LifecycleHooks, testcontainers.ContainerLifecycleHooks{
			PreCreates: []testcontainers.ContainerRequestHook{
				func(context.Context, testcontainers.ContainerRequest) error { return l.tie() },
			},
		})
	}
	return nil
}

// tie starts the remover. Without docker or podman in PATH there is none.
func (l *leash) tie() error {
	program, err := exec.LookPath("docker")
	if err != nil {
		program, err = exec.LookPath("podman")
	}
	if err != nil {
		return nil
	}
	l.cmd = exec.Command("sh", "-c", remover, program, l.name, strconv.Itoa(l.owner))
	// Ctrl-C in a terminal goes to the group of what runs there.
	l.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return l.cmd.Start()
}

// release ends the remover of a container that is gone.
func (l *leash) release() {
	if l.cmd != nil {
		syscall.Kill(-l.cmd.Process.Pid, syscall.SIGKILL)
		l.cmd.Wait()
	}
}
