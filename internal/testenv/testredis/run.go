package testredis

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Run starts a Redis outside a test, with its files in dir. stop kills it.
func Run(dir string) (s *Server, stop func(), err error) {
	s = &Server{program: program{name: "redis-server"}, dir: dir}
	if _, err := exec.LookPath(s.program.name); err != nil {
		return nil, nil, err
	}
	s.Addr, err = testserver.FreeAddress()
	if err == nil {
		err = s.run()
	}
	if err != nil {
		s.Kill()
		return nil, nil, err
	}
	return s, s.Kill, nil
}

// Version extracts the product and version from an INFO reply, e.g. "Redis 7.0.15".
func Version(info string) (string, error) {
	for _, name := range []string{"Valkey", "Redis"} { // Valkey also reports a redis_version
		if _, after, found := strings.Cut(info, strings.ToLower(name)+"_version:"); found {
			version, _, _ := strings.Cut(after, "\r")
			return name + " " + version, nil
		}
	}
	return "", fmt.Errorf("INFO has no version: %q", info)
}
