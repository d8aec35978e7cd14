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

status=0
while read -r baseline; do
	api=$baseline-$(go env GOVERSION).api
	[ -s "$api" ] || (cd "$baseline" && "$apidiff" -m -w "$api" "$module")
	# apidiff exits with 0 whether or not it finds changes.
	changes=$("$apidiff" -m -incompatible "$api" "$current" 2> >(grep -v '^Ignoring internal package' >&2))
	changes=$(comm -23 <(sort <<<"$changes") <(removals_of_tests "$baseline" | sort))
	if [ -n "$changes" ]; then
		say "incompatible with $(basename "$baseline"):"
		echo "$changes"
		status=1
	else
		say "compatible with $(basename "$baseline")"
	fi
done <<<"$baselines"
exit $status
