package frameworks

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// The application is the example, so that the manual's code is what runs.
func TestNestJS(t *testing.T) {
	site := NewSite(t, App{
		Testdata: "../../examples/nestjs",
		Install:  installNestJS,
		Web:      []string{"node", "dist/main.js"},
		Worker:   "{command: [node, dist/worker.js], count: 1, concurrency: 100}",
		Handler:  "dist/orders/ledger.js",
	})
	t.Log(site.Run("npm", "ls", "--depth=0", "@nestjs/core", "typeorm"), site.Run("node", "--version"))
	site.Run("npm", "test")

	host := site.Accept()
	attributed := regexp.MustCompile(`"level":"INFO","msg":"worker.output".*"jobId":"job_\w+".*closed order 1\\"`)
	if !attributed.MatchString(host.Stderr.String()) {
		t.Errorf("the line of NestJS's logger lacks its job or level:\n%s", host.Stderr.Tail())
	}
	host.Stop(Patience)
}

func installNestJS(s *Site) {
	if _, err := exec.LookPath("npm"); err != nil {
		testserver.Missing(s.t, "sdk-tools", "npm is not installed: run scripts/brokers.sh sdk-tools")
	}
	install := exec.CommandContext(s.t.Context(), "../../scripts/node-packages.sh", "examples/nestjs")
	modules, err := install.Output()
	s.must(err)
	s.Run("cp", "-a", strings.TrimSpace(string(modules)), ".")
	archive := s.Run("npm", "pack", "--silent", s.Library("node"))
	s.Run("npm", "install", "--prefer-offline", "--no-audit", "--no-save", filepath.Join(s.Dir, archive))
	s.Run("npm", "run", "build")
}
