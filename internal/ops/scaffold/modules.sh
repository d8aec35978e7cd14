#!/usr/bin/env bash
# Lists the modules that a Go project for one broker needs, with its test, on any system.
set -euo pipefail
module=github.com/goconsumer/consumer
for system in linux darwin windows; do
	GOOS=$system go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}' \
		"$module/cmd/consumer/cli" "$module/consumertest" "$module/transport/all"
done | LC_ALL=C sort -u >files/modules.txt
