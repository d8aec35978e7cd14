#!/usr/bin/env bash
# Runs gofmt, go vet and golangci-lint.
. "$(dirname "$0")/../common.sh"

status=0
unformatted=$(gofmt -l .)
if [ -n "$unformatted" ]; then
	say "run gofmt -w on: $unformatted"
	status=1
fi
lint=$(go_tool github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0)
for module in . $(nested_modules); do
	go -C "$module" vet ./... || status=1
	(cd "$module" && "$lint" run ./...) || status=1
done
"$lint" run --build-tags faults ./internal/base/fault ./core || status=1
exit "$status"
