// Package sdk, for applications, has the source of the PHP, Python and Node libraries that match this release. `consumer init`
// copies them into new projects, and a program can ship them to its workers in the same way.
package sdk

import "embed"

// Files holds the libraries in the directories php, python and node.
//
//go:embed */LICENSE
//go:embed php/composer.json php/autoload.php php/src
//go:embed python/pyproject.toml python/goconsumer/*.py python/goconsumer/py.typed
//go:embed python/goconsumer/django/*.py python/goconsumer/django/management/*.py python/goconsumer/django/management/commands/*.py
//go:embed python/goconsumer/celery/*.py python/goconsumer/django/sql
//go:embed node/package.json node/index.js node/index.cjs node/lib node/types
var Files embed.FS
