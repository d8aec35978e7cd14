#!/usr/bin/env bash
# Fails if a public package has changed incompatibly since a baseline release.
. "$(dirname "$0")/common.sh"

apidiff=$(go_tool golang.org/x/exp/cmd/apidiff@v0.0.0-20261009195045-ca0d7ba23607)
baselines=$(scripts/baseline.sh)
module=$(go list -m)
current=$(mktemp)
trap 'rm -f "$current"' EXIT
"$apidiff" -m -w "$current" "$module"

# removals_of_tests DIRECTORY prints the line with which apidiff would report the removal of each package
# that has only tests. No program can import such a package.
removals_of_tests() {
	go -C "$1" list -f '{{if not .GoFiles}}- package {{.ImportPath}}: removed{{end}}' ./...
}

# without_moves drops the changes whose two sides differ only in the internal package behind an alias.
# No program can name that package.
without_moves() {
	sed -E -e 's#(/internal/feature/workflow)/model\.#\1.#g' -e 's#(/internal/ops)/(causes|observe)\.#\1.#g' \
		-e '/: changed from (.*) to \1$/d'
}

# The one permitted change. Every call of the method still compiles.
stored_on='- ./tracking.(*Tracker).StoredOn: changed from func(github.com/redis/go-redis/v9.UniversalClient) bool to func(any) bool'

status=0
while read -r baseline; do
	api=$baseline-$(go env GOVERSION).api
	[ -s "$api" ] || (cd "$baseline" && "$apidiff" -m -w "$api" "$module")
	# apidiff exits with 0 whether or not it finds changes.
	changes=$("$apidiff" -m -incompatible "$api" "$current" 2> >(grep -v '^Ignoring internal package' >&2))
	changes=$(comm -23 <(without_moves <<<"$changes" | sort) <({ removals_of_tests "$baseline" && echo "$stored_on"; } | sort))
	if [ -n "$changes" ]; then
		say "incompatible with $(basename "$baseline"):"
		echo "$changes"
		status=1
	else
		say "compatible with $(basename "$baseline")"
	fi
done <<<"$baselines"
exit $status
