#!/usr/bin/env bash
# Fails if the module calls code with a known vulnerability, in a dependency or in Go's standard library.
# The arguments go to govulncheck, which downloads its database unless -db names a copy.
. "$(dirname "$0")/common.sh"

govulncheck=$(go_tool golang.org/x/vuln/cmd/govulncheck 1.11.0)
"$govulncheck" "$@" ./...
