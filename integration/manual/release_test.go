package manual_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// manifests are the files that have the version.
var manifests = []string{"package.json", "sdk/node/package.json", "sdk/php/composer.json", "sdk/python/pyproject.toml", "sdk/python/goconsumer/_binary.py"}

func declaredVersion(t *testing.T) string {
	t.Helper()
	var manifest struct{ Version string }
	testenv.Must(t, json.Unmarshal([]byte(read(t, "sdk/node/package.json")), &manifest))
	return manifest.Version
}

// newDirectory returns an empty directory, whose scripts find the repository in $SOURCE.
func newDirectory(t *testing.T) checkout {
	source, err := filepath.Abs(root)
	testenv.Must(t, err)
	return checkout{T: t, dir: t.TempDir(), env: append(os.Environ(), "SOURCE="+source)}
}

// newTaggedRepository commits the working tree to a new repository, and tags it with the declared version.
func newTaggedRepository(t *testing.T) checkout {
	version := declaredVersion(t)
	repository := newDirectory(t)
	repository.run(`git -C "$SOURCE" ls-files -z --cached --others --exclude-standard |
	tar -C "$SOURCE" --null --ignore-failed-read -T - -cf - | tar -xf -
sed -i 's/^## Unreleased/## ` + version + `/' CHANGELOG.md
git init -b main
git add .
git -c user.name=test -c user.email=test@example.com commit --quiet -m release
git tag v` + version)
	return repository
}

// copyVersionFiles copies the libraries, the root manifest and the scripts.
func copyVersionFiles(c checkout) {
	c.Helper()
	source, err := filepath.Abs(root)
	testenv.Must(c.T, err)
	c.run("cd '" + source + "'; cp -r package.json sdk scripts '" + c.dir + "'")
}

// setVersion writes the manifests with another version.
func setVersion(c checkout, version string) {
	c.Helper()
	declared := declaredVersion(c.T)
	for _, manifest := range manifests {
		text := strings.Replace(read(c.T, manifest), `"`+declared+`"`, `"`+version+`"`, 1)
		testenv.Must(c.T, os.WriteFile(filepath.Join(c.dir, manifest), []byte(text), 0o600))
	}
}

// newBuiltRelease returns a directory with one built file, and a program gh that prints its arguments and input.
func newBuiltRelease(t *testing.T, version string) checkout {
	c := newDirectory(t)
	c.env = append(c.env, "PATH="+c.dir+"/bin:"+os.Getenv("PATH"))
	copyVersionFiles(c)
	setVersion(c, version)
	c.run(`mkdir bin dist
printf '#!/bin/sh\necho "gh $*"\ncat' >bin/gh
chmod +x bin/gh
printf '## ` + version + ` (2027-01-04)\n### Added\nnew\n## 0.1.0\nold\n' >CHANGELOG.md
cd dist
echo program >consumer.tar.gz
shasum -a 256 consumer.tar.gz >checksums.txt`)
	return c
}

// fail runs a command that must fail, and whose output must have all the parts.
func (c checkout) fail(command string, parts ...string) {
	c.Helper()
	c.run("! "+command, parts...)
}

func TestOnlyATagWithASuffixIsAPreRelease(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for version, flag := range map[string]string{"7.10.0": "", "7.10.0-rc.1": " --prerelease"} {
		got := newBuiltRelease(t, version).run("scripts/release.sh publish v" + version)
		command := "gh release create v" + version + " --verify-tag --title " + version + " --notes-file -" + flag + " consumer.tar.gz checksums.txt"
		want := command + "\n### Added\nnew\n"
		if got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}

func TestAReleaseMustAgreeWithItsTagAndChecksums(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	c := newBuiltRelease(t, "7.10.0")
	c.fail("scripts/release.sh build v7.10.0-rc.1", "the tag is v7.10.0-rc.1, but package.json has version 7.10.0")
	for _, manifest := range manifests {
		c.run("sed -i s/7.10.0/7.9.0/ " + manifest)
		c.fail("scripts/release.sh build v7.10.0", "but "+manifest+" has version 7.9.0")
		setVersion(c, "7.10.0")
	}

	c.run("echo damaged >dist/consumer.tar.gz")
	c.fail("scripts/release.sh publish v7.10.0", "consumer.tar.gz: FAILED")

	c.run("sed -i s/7.10.0/Unreleased/ CHANGELOG.md")
	c.fail("scripts/release.sh build v7.10.0", "CHANGELOG.md has no section for 7.10.0")
}

func TestALinkedModuleNeedsALicence(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	c := newDirectory(t)
	c.run(`mkdir -p library/part
printf 'module program\nrequire example.com/library v1.0.0\nreplace example.com/library => ./library' >go.mod
echo 'package main; import _ "example.com/library/part"' >main.go
echo 'module example.com/library' >library/go.mod
echo 'package part' >library/part/part.go
echo 'package library' >library/license.go
echo 'a notice' >library/NOTICE
echo 'terms of the part' >library/part/COPYING`)
	const licences = `"$SOURCE/scripts/licences.sh" "$PWD"`
	c.fail(licences, "example.com/library v1.0.0 has no licence file")

	c.run("echo 'terms of the library' >library/License.md")
	c.run(licences, "terms of the library", "terms of the part", "a notice")
}

func TestAReleaseNeedsTheLatestTimeZones(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	c := newDirectory(t)
	c.env = append(c.env, "PIP_NO_INDEX=1", "PIP_FIND_LINKS="+c.dir)
	c.run(`mkdir -p internal/base tzdata/zoneinfo tzdata-2999.1.dist-info
cp -r "$SOURCE/scripts" .
cp -r "$SOURCE/internal/base/zones" internal/base
echo '# version 2999a' >tzdata/zoneinfo/tzdata.zi
echo rules >tzdata/zoneinfo/Iceland
echo Iceland >tzdata/zones
printf 'Metadata-Version: 2.1\nName: tzdata\nVersion: 2999.1\n' >tzdata-2999.1.dist-info/METADATA
echo 'Wheel-Version: 1.0' >tzdata-2999.1.dist-info/WHEEL
python3 -m zipfile -c tzdata-2999.1-py3-none-any.whl tzdata tzdata-2999.1.dist-info`)
	c.fail("scripts/zones.sh check", "but 2999a is out")
	c.run("scripts/zones.sh update && scripts/zones.sh check && python3 -m zipfile -l internal/base/zones/zones.zip", "Iceland")
	if !strings.Contains(read(t, ".github/workflows/release.yml"), "run: scripts/zones.sh check") {
		t.Error("the workflow does not check the time zones")
	}
}
