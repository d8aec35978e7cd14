package testredis

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// Run runs a Redis with its files in dir, for a program that is no test. stop ends it
// at once.
func Run(dir string) (s *Server, stop func(), err error) {
	s = &Server{program: program{name: "redis-server"}, dir: dir}
	if _, err := exec.LookPath(s.program.name); err != nil {
		return nil, nil, err
	}
	if s.Addr, err = testserver.FreeAddress(); err == nil {
		err = s.run()
	}
	if err != nil {
		s.Kill()
		return nil, nil, err
	}
	return s, s.Kill, nil
}

// Version is what a server's answer to INFO says that it is, e.g. "Redis 7.0.15".
func Version(info string) (string, error) {
	for _, name := range []string{"Valkey", "Redis"} { // Valkey names the Redis that it is compatible with, too
		if _, after, found := strings.Cut(info, strings.ToLower(name)+"_version:"); found {
			version, _, _ := strings.Cut(after, "\r")
			return name + " " + version, nil
		}
	}
	return "", fmt.Errorf("the server does not tell its version: %q", info)
}
