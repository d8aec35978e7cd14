#!/usr/bin/env bash
# Runs gofmt and golangci-lint, which includes go vet, on all modules.
. "$(dirname "$0")/../common.sh"

status=0
unformatted=$(gofmt -l .)
if [ -n "$unformatted" ]; then
	say "run gofmt -w on: $unformatted"
	status=1
fi
lint=$(go_tool github.com/golangci/golangci-lint/v2/cmd/golangci-lint 2.16.0)
mapfile -t packages < <(nested_modules | sed 's|$|/...|')
in_workspace "$lint" run ./... "${packages[@]}" || status=1
"$lint" run --build-tags faults ./internal/base/fault ./core || status=1
exit "$status"
