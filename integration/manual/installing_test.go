package manual_test

import (
	"debug/buildinfo"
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

// language describes an application that installs a library. Its commands run in a shell.
type language struct {
	name, packages string
	// create makes an empty project, and committed lists the files that another checkout has of it.
	create, committed string
	worker, command   string
	// show prints the version of the installed library.
	show string
	// findBinary makes the library look at the program.
	findBinary string
	// licences matches the installed copy of the program's third-party licences.
	licences string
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
		show:       "pip show goconsumer | sed -E '/^Version/s/rc/-rc./'", // pip spells 1.0.0-rc.1 as 1.0.0rc1
		findBinary: `venv/bin/python -c 'from goconsumer._binary import find_binary; print(find_binary())'`,
		licences:   "venv/lib/*/site-packages/goconsumer-*.dist-info/THIRD_PARTY_LICENSES",
		ownCheck:   targetKeepsItsProgram,
	},
	{
		name: "Node", packages: "*.tgz", create: "echo {} >package.json", committed: "package.json package-lock.json", command: "node",
		worker:     "const w = new (require('goconsumer').Worker)(); w.handle('double', (job) => job.payload.n * 2); w.run();",
		show:       "npm ls goconsumer",
		findBinary: "node_modules/.bin/consumer version",
		licences:   "node_modules/goconsumer-*/THIRD_PARTY_LICENSES",
		ownCheck:   hostEndsWithItsLauncher,
	},
	{
		name: "PHP", packages: "*.tar", create: `echo '{"repositories":{"packagist.org":false}}' >composer.json`, committed: "composer.json composer.lock", command: "php",
		worker:     `<?php require 'vendor/autoload.php'; $w = new GoConsumer\Worker(); $w->handle('double', fn ($job) => $job->payload['n'] * 2); $w->run();`,
		show:       "composer show goconsumer/consumer",
		findBinary: `php -r 'require "vendor/autoload.php"; GoConsumer\Binary::warnIfOlder("consumer");'`,
		licences:   "THIRD_PARTY_LICENSES",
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

// run runs a script and returns its output, which must have all the parts.
func (c checkout) run(script string, parts ...string) string {
	c.Helper()
	cmd := exec.CommandContext(c.Context(), "sh", "-ec", script)
	cmd.Dir = c.dir
	cmd.Env = c.env
	output, err := cmd.CombinedOutput()
	if err != nil || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(string(output), part) }) {
		c.Fatalf("%s: %v, want %q:\n%s", script, err, parts, output)
	}
	return string(output)
}

func (c checkout) runJob(redis, version string) {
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
consumer version`, "4200042", "consumer "+version+" ")
}

// runNewProject checks that the worker from init runs on the installed library.
func (c checkout) runNewProject(redis string) {
	c.Helper()
	c.run("unset VIRTUAL_ENV; consumer init --" + strings.ToLower(c.name) + " shop; test ! -e shop/goconsumer")
	c.runShop(redis)
}

// runShop runs a job in the project that init has written to the directory shop.
func (c checkout) runShop(redis string) {
	c.Helper()
	c.run(`unset VIRTUAL_ENV
cd shop
export REDIS_URL=redis://`+redis+` CONSUMER_LISTEN=127.0.0.1:0
consumer run --all &
trap 'kill $!; wait $!' EXIT
timeout 120 consumer publish --process=job-redis --type=order.close --payload='{"id":7700077}' --wait`, "7700077")
}

// checkLicences compares a file of licences with the modules that the binary itself lists.
func (c checkout) checkLicences(pattern, binary string) {
	c.Helper()
	build, err := buildinfo.ReadFile(binary)
	testenv.Must(c.T, err)
	titles := []string{"Go " + build.GoVersion + ": LICENSE", "preact, in the dashboard"}
	for _, module := range build.Deps {
		titles = append(titles, module.Path+" "+module.Version+": ")
	}
	c.run("grep ^======== "+pattern, titles...)
}

// release has the files of a release for this platform.
type release struct {
	version, dist string
	// repository is the directory of the git repository from which the files were built.
	repository string
}

// buildRelease runs a command that takes the output directory as its last argument.
func buildRelease(t *testing.T, version, command string) release {
	source := newTaggedRepository(t)
	dist := t.TempDir()
	source.run("TARGETS=" + runtime.GOOS + "_" + runtime.GOARCH + " DIST_CGO=$(go env CGO_ENABLED) " + command + " " + dist)
	source.run("cd "+dist+"; shasum -a 256 --check checksums.txt", ".tar.gz: OK", ".whl: OK", ".tgz: OK", ".tar: OK")
	// npm must pass over the packages of other platforms.
	source.run("cd " + t.TempDir() + `; echo '{"name":"goconsumer-aix-ppc64","version":"1.0.0","os":["aix"]}' >package.json; npm pack --pack-destination ` + dist)
	return release{version: version, dist: dist, repository: source.dir}
}

func TestPackagesInstallWithoutGo(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	declared := declaredVersion(t)
	t.Run("tag", func(t *testing.T) {
		installPackages(t, buildRelease(t, declared, "scripts/release.sh build v"+declared))
	})
	// Package managers treat pre-releases differently, so the second build is of the other kind.
	other := "7.10.0-rc.1"
	if strings.Contains(declared, "-") {
		other = "7.10.0"
	}
	t.Run("VERSION", func(t *testing.T) {
		installPackages(t, buildRelease(t, other, "VERSION="+other+" scripts/dist.sh"))
	})
}

// installPackages follows the page for each language.
func installPackages(t *testing.T, r release) {
	page := samples(t, "docs/guide/installing.md", "sh")
	unpack := "cp " + r.dist + "/*.tar.gz .\n" + strings.ReplaceAll(page[6], "/usr/local/bin", "bin")
	fromGit := strings.Split(strings.ReplaceAll(page[7], "URL", "file://"+r.repository), "\n")
	for i, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			redis := testredis.Start(t).Addr
			first, second := newCheckout(t, l), newCheckout(t, l)
			if l.name == "PHP" {
				first.run(unpack)
				second.run(unpack + "tar -xzf *.tar.gz THIRD_PARTY_LICENSES")
			}
			first.run("cp " + r.dist + "/" + l.packages + " packages\n" + page[2*i])
			first.runJob(redis, r.version)
			first.run("cp -r packages " + l.committed + " " + second.dir + "; rm -r packages")
			second.run(page[2*i+1])
			second.run(l.show, r.version)
			second.run("PATH=${PATH#*:}; " + l.findBinary) // as a service does, without the virtual environment
			second.runJob(redis, r.version)
			second.runNewProject(redis)
			second.run(l.ownCheck)

			third := newCheckout(t, l)
			third.run(fromGit[i])
			third.run(unpack)
			third.runJob(redis, r.version)
			second.checkLicences(l.licences, third.dir+"/bin/consumer")
			third.run(`printf '#!/bin/sh\necho consumer 0.5.0 go' >bin/consumer; `+l.findBinary, "has version 0.5.0, but this library needs")
		})
	}
}

// moduleFromGit makes Go fetch this module from $REPOSITORY, and the others from the usual module cache if it has them.
// The tag is not a real release, so the module goes into a cache of its own.
const moduleFromGit = `export GOPROXY="file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)" GOSUMDB=off
export GOMODCACHE=$PWD/modules GOFLAGS="$(go env GOFLAGS) -modcacherw -trimpath" GOPRIVATE=github.com/goconsumer
export GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1
export GIT_CONFIG_KEY_0="url.file://$REPOSITORY.insteadOf" GIT_CONFIG_VALUE_0=https://github.com/goconsumer/consumer
`

func TestGoInstallsATagFromGit(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	tag := "v" + declaredVersion(t)
	repository := newTaggedRepository(t).dir
	user := newCheckout(t, language{})
	withGo := checkout{T: t, dir: user.dir, env: append(os.Environ(), "REPOSITORY="+repository)}
	withGo.run(moduleFromGit + "GOBIN=$PWD/bin go install github.com/goconsumer/consumer/cmd/consumer@" + tag)
	user.run("consumer version", "consumer "+tag+" ")

	// This project gets the library that the program embeds.
	user.run("consumer init --python shop; test -d shop/goconsumer")
	user.runShop(testredis.Start(t).Addr)

	// A Go project requires the tag, because there is no clone to point to.
	user.run("consumer init --go service")
	withGo.run(moduleFromGit+"cd service; go mod tidy; go build ./...; cat go.mod", "github.com/goconsumer/consumer "+tag+"\n")
}

func TestLibrariesWarnOnlyOfAnOlderProgram(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	checks := map[string]string{
		"Python": `PYTHONPATH=sdk/python python3 -B -c 'from goconsumer._binary import find_binary; find_binary()'`,
		"Node":   `node -e 'require("./sdk/node/lib/binary.cjs").findBinary()'`,
		"PHP":    `php -r 'require "sdk/php/autoload.php"; GoConsumer\Binary::warnIfOlder("consumer");'`,
	}
	cases := []struct {
		library, program string
		warns            bool
	}{
		{library: "1.0.0-rc.2", program: "0.7.0", warns: true},
		{library: "1.0.0-rc.2", program: "1.0.0-beta.3", warns: true},
		{library: "1.0.0-rc.2", program: "v1.0.0-rc.1", warns: true},
		{library: "1.0.0-rc.2", program: "1.0.0-rc.2"},
		{library: "1.0.0-rc.2", program: "1.0.0-rc.10"},
		{library: "1.0.0-rc.2", program: "1.0.0"},
		{library: "1.0.0", program: "1.0.0-rc.2", warns: true},
		{library: "1.0.0", program: "1.1.0-rc.1"},
		{library: "1.10.0", program: "1.9.0", warns: true},
		{library: "1.0.0", program: "v1.0.0-rc.1.0.20270104120000-0123456789ab"}, // a build from source
	}
	for name, check := range checks {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t, language{})
			copyVersionFiles(c)
			for _, test := range cases {
				setVersion(c, test.library)
				c.run(`printf '#!/bin/sh\necho consumer ` + test.program + ` go' >bin/consumer; chmod +x bin/consumer`)
				output := c.run(check)
				warned := strings.Contains(output, "but this library needs "+test.library)
				if warned != test.warns {
					t.Errorf("%+v: the output is %q", test, output)
				}
			}
		})
	}
}
