package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

const packagedVersion = "7.10.0"

// language describes an application that installs a library. Its commands run in a shell.
type language struct {
	name, packages string
	// create makes an empty project, and committed lists the files that another checkout has of it.
	create, committed string
	worker, command   string
	version           string
	// findBinary makes the library look at the program.
	findBinary string
	// ownCheck tests what only this language's package can get wrong.
	ownCheck string
}

// For a target, pip records the program as ../../bin/consumer.
const targetKeepsItsProgram = `pip install --no-index --find-links packages --target app/lib goconsumer
cp /bin/true bin/consumer
PYTHONPATH=app/lib python -c 'from goconsumer._binary import find_binary; print(find_binary())' | grep app/lib/bin/consumer`

// The log ends only when the host has exited.
const hostEndsWithItsLauncher = `mkfifo log
consumer run --all >log 2>&1 &
exec 3<log
consumer publish --process=jobs --type=double --payload='{"n":1}' --wait --wait-timeout=2m
kill -KILL $!
timeout 30 cat <&3`

// languages are in the order of the page.
var languages = []language{
	{
		name: "Python", packages: "*.whl", create: "python3 -m venv venv", command: "venv/bin/python",
		worker:     "from goconsumer import Worker\nw = Worker()\nw.handle('double')(lambda job: job.payload['n'] * 2)\nw.run()",
		version:    "pip show goconsumer",
		findBinary: `venv/bin/python -c 'from goconsumer._binary import find_binary; print(find_binary())'`,
		ownCheck:   targetKeepsItsProgram,
	},
	{
		name: "Node", packages: "*.tgz", create: "echo {} >package.json", committed: "package.json package-lock.json", command: "node",
		worker:     "const w = new (require('goconsumer').Worker)(); w.handle('double', (job) => job.payload.n * 2); w.run();",
		version:    "npm ls goconsumer",
		findBinary: "node_modules/.bin/consumer version",
		ownCheck:   hostEndsWithItsLauncher,
	},
	{
		name: "PHP", packages: "*.tar", create: `echo '{"repositories":{"packagist.org":false}}' >composer.json`, committed: "composer.json composer.lock", command: "php",
		worker:     `<?php require 'vendor/autoload.php'; $w = new GoConsumer\Worker(); $w->handle('double', fn ($job) => $job->payload['n'] * 2); $w->run();`,
		version:    "composer show goconsumer/consumer",
		findBinary: `php -r 'require "vendor/autoload.php"; GoConsumer\Binary::warnIfOlder("consumer");'`,
	},
}

// checkout is a directory outside the repository, with neither Go nor another consumer in its PATH.
type checkout struct {
	*testing.T
	language
	dir string
	env []string
}

func newCheckout(t *testing.T, l language) checkout {
	dir := t.TempDir()
	path := slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(entry string) bool {
		_, noGo := os.Stat(entry + "/go")
		_, noConsumer := os.Stat(entry + "/consumer")
		return noGo == nil || noConsumer == nil
	})
	path = append([]string{dir + "/venv/bin", dir + "/node_modules/.bin", dir + "/bin"}, path...)
	c := checkout{t, l, dir, append(os.Environ(),
		"PATH="+strings.Join(path, ":"), "COMPOSER_NO_INTERACTION=1", "COMPOSER_NO_AUDIT=1", "COMPOSER_HOME="+dir+"/.composer",
		"npm_config_audit=false", "npm_config_cache="+dir+"/.npm", "WORKER="+l.worker)}
	c.run("mkdir bin packages\n" + l.create)
	return c
}

// run runs a script, whose output must have all the parts.
func (c checkout) run(script string, parts ...string) {
	c.Helper()
	cmd := exec.CommandContext(c.Context(), "sh", "-ec", script)
	cmd.Dir = c.dir
	cmd.Env = c.env
	output, err := cmd.CombinedOutput()
	if err != nil || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(string(output), part) }) {
		c.Fatalf("%s: %v, want %q:\n%s", script, err, parts, output)
	}
}

func (c checkout) runJob(redis string) {
	c.Helper()
	c.run(`printf %s "$WORKER" >worker
cat >consumer.yaml <<END
transports: {redis: {url: "redis://`+redis+`"}}
tracking: {transport: redis}
processes: {jobs: {transport: redis, queue: jobs}}
handlers: {double: {worker: {command: [`+c.command+`, worker], count: 1}}}
END
consumer run --all &
trap 'kill $!; wait $!' EXIT
timeout 120 consumer publish --process=jobs --type=double --payload='{"n":2100021}' --wait
consumer version`, "4200042", "consumer "+packagedVersion)
}

// runNewProject checks that the worker from init runs on the installed library.
func (c checkout) runNewProject(redis string) {
	c.Helper()
	c.run(`unset VIRTUAL_ENV
consumer init --`+strings.ToLower(c.name)+` shop
cd shop
test ! -e goconsumer
export REDIS_URL=redis://`+redis+` CONSUMER_LISTEN=127.0.0.1:0
consumer run --all &
trap 'kill $!; wait $!' EXIT
timeout 120 consumer publish --process=job-redis --type=order.close --payload='{"id":7700077}' --wait`, "7700077")
}

// buildRelease returns a directory with this platform's files, and a git repository with the libraries.
func buildRelease(t *testing.T) (dist, repository string) {
	dist, repository = t.TempDir(), t.TempDir()
	source := checkout{T: t, dir: root, env: append(os.Environ(), "VERSION="+packagedVersion, "TARGETS="+runtime.GOOS+"_"+runtime.GOARCH)}
	source.run("DIST_CGO=$(go env CGO_ENABLED) scripts/dist.sh " + dist)
	// npm must pass over the packages of other platforms.
	source.run("cd " + t.TempDir() + `; echo '{"name":"goconsumer-aix-ppc64","version":"1.0.0","os":["aix"]}' >package.json; npm pack --pack-destination ` + dist)
	source.run("cp -r sdk package.json composer.json " + repository + "; cd " + repository +
		"; git init -b main; git add .; git -c user.name=test -c user.email=test@example.com commit -m libraries")
	return dist, repository
}

func TestPackagesInstallWithoutGo(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	dist, repository := buildRelease(t)
	page := samples(t, "docs/guide/installing.md", "sh")
	unpack := "cp " + dist + "/*.tar.gz .\n" + strings.ReplaceAll(page[6], "/usr/local/bin", "bin")
	fromGit := strings.Split(strings.ReplaceAll(page[7], "URL", "file://"+repository), "\n")
	for i, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			redis := testredis.Start(t).Addr
			first, second := newCheckout(t, l), newCheckout(t, l)
			if l.name == "PHP" {
				first.run(unpack)
				second.run(unpack)
			}
			first.run("cp " + dist + "/" + l.packages + " packages\n" + page[2*i])
			first.runJob(redis)
			first.run("cp -r packages " + l.committed + " " + second.dir + "; rm -r packages")
			second.run(page[2*i+1])
			second.run(l.version, packagedVersion)
			second.run("PATH=${PATH#*:}; " + l.findBinary) // as a service does, without the virtual environment
			second.runJob(redis)
			second.runNewProject(redis)
			second.run(l.ownCheck)

			third := newCheckout(t, l)
			third.run(fromGit[i])
			third.run(unpack)
			third.runJob(redis)
			third.run(`printf '#!/bin/sh\necho consumer 0.5.0 go' >bin/consumer; `+l.findBinary, "has version 0.5.0, but this library needs")
		})
	}
}
