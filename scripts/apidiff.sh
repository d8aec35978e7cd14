#!/usr/bin/env bash
# Fails if a public package has changed incompatibly since the baseline release.
. "$(dirname "$0")/common.sh"

apidiff=$(go_tool golang.org/x/exp/cmd/apidiff@v0.0.0-20261009195045-ca0d7ba23607)
baseline=$(scripts/baseline.sh)
module=$(go list -m)
api=$baseline-$(go env GOVERSION).api
[ -s "$api" ] || (cd "$baseline" && "$apidiff" -m -w "$api" "$module")

# apidiff exits with 0 whether or not it finds changes.
changes=$("$apidiff" -m -incompatible "$api" "$module" 2> >(grep -v '^Ignoring internal package' >&2))
if [ -n "$changes" ]; then
	echo "$changes"
	exit 1
fi
say "compatible with $(basename "$baseline")"
