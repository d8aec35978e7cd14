// Package workdir moves a host into a new release directory at a reload, without starting a
// command there before the reload is accepted.
package workdir

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// changing guards the working directory, which the whole OS process shares.
var changing sync.RWMutex

// Start is cmd.Start, after any Enter in progress has ended.
func Start(cmd *exec.Cmd) error {
	changing.RLock()
	defer changing.RUnlock()
	return cmd.Start()
}

// Linked returns a path to the working directory that contains a symbolic link, such
// as /srv/app/current, or "" if it knows none. The kernel keeps only the link's target, so
// the path comes from $PWD or from the config file's path.
func Linked(configPath string) string {
	current, err := os.Stat(".")
	if err != nil {
		return ""
	}
	for _, dir := range []string{os.Getenv("PWD"), configPath} {
		for dir = filepath.Clean(dir); filepath.IsAbs(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if info, err := os.Stat(dir); err != nil || !os.SameFile(info, current) {
				continue
			}
			if target, err := filepath.EvalSymlinks(dir); err == nil && target != dir {
				return dir
			}
		}
	}
	return ""
}

// Visit calls check in the current target of a path from Linked, and returns that target. The
// working directory is the same afterwards. check must be quick and must not call Start.
func Visit(link string, check func() error) (target string, err error) {
	if link == "" {
		return "", check()
	}
	target, err = filepath.EvalSymlinks(link)
	if err != nil {
		return "", fmt.Errorf("enter the working directory: %w", err)
	}
	return target, change(target, check, false)
}

// Enter is Visit for its target, but stays there unless check fails.
func Enter(dir string, check func() error) error {
	if dir == "" {
		return check()
	}
	return change(dir, check, true)
}

func change(dir string, check func() error, stay bool) error {
	changing.Lock()
	defer changing.Unlock()
	previous, err := os.Open(".")
	if err == nil { // otherwise there is nothing to return to
		defer func() { _ = previous.Close() }()
	}
	if err := os.Chdir(dir); err != nil {
		return fmt.Errorf("enter the working directory: %w", err)
	}
	err = check()
	if previous != nil && (err != nil || !stay) {
		_ = previous.Chdir() // fails only if the directory is no longer accessible
	}
	return err
}
