#!/usr/bin/env bash
# Runs parts of the test suite: scripts/test.sh PART...
#
# Each part_NAME function is a part, and so is each line of parts.txt. "full" stands for all parts of the full tier.
# A failing part does not stop the others. With RESUME=1, a part that has passed on this tree is skipped.
# The Makefile runs this script through servers.sh. The events of go test -json are kept in .build/test/PART.json.
. "$(dirname "$0")/common.sh"
results=$PWD/.build/test

# This many packages run at once. Most wait for servers, and testserver.Admit limits their load.
at_once=$(($(getconf _NPROCESSORS_ONLN) + 3))

# go_test ARGUMENT... prints failures, the tests per server version and the reasons for skips.
go_test() { test_events "$@" | report; }

full_test() { CONSUMER_TEST_FULL=1 go_test "$@"; }

# Go reuses a package's result only if the variables that its tests read are unchanged. A test that uses
# a server or another program looks it up in PATH, so a PATH that differs in each run makes it run again.
test_events() { PATH=$PATH:/nonexistent/$$-$RANDOM go test -json -vet=off -timeout=60m -p "$at_once" "$@"; }

report() { tee -a "$results/$part.json" | "$results/report"; }

# packages_of PATTERN EXCEPTION... prints the packages with tests that match the pattern of go list, and no exception.
packages_of() {
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$1" | grep -vxFf <(go list "${@:2}")
}

# The parts of CI.

# make test has the packages that a program imports, and these tests of each broker.
public_packages=(. ./consumertest/... ./core/... ./database/... ./deadletter/... ./format/... ./processes/...)
transports=(./transport/{kafka,postgres,redis,amqp})
broker_tests='^Test(Conformance|WorkersKilledAtRandomMomentsLoseNothing|ARetriedJobKeepsItsBytesAndCountsItsAttempts)$'

# All tests of these packages are of the full tier, so CI does not build them.
full_only=(./integration ./integration/{frameworks,node,outage,producers} ./internal/testenv/test...)

# The packages that share memory between goroutines. The combination test adds the features.
concurrent_packages=(. ./core ./processes ./internal/{builtin,state/...,feature/tracking/track} ./transport/kafka/internal/{group,share})

part_quick() {
	local status=0
	# Both runs below would otherwise compile these at the same time.
	go build ./cmd/consumer/cli
	# One run mostly waits for the brokers, and the other keeps the cores busy.
	test_events -run "$broker_tests" "${transports[@]}" ./integration/delivery >"$results/brokers.json" &
	test_events "${public_packages[@]}" >"$results/public.json" || status=1
	wait $! || status=1
	cat "$results"/{public,brokers}.json | report
	return "$status"
}

part_internal() {
	local packages
	mapfile -t packages < <(packages_of ./... "${public_packages[@]}" "${transports[@]}" ./integration/... "${full_only[@]}")
	go_test "${packages[@]}"
	go_test -tags faults -run ^TestFault ./core
}

part_integration() {
	local packages
	mapfile -t packages < <(packages_of ./integration/... "${full_only[@]}")
	go_test -skip "$broker_tests" "${transports[@]}" "${packages[@]}"
}

# Without inlining and debug information, the detector's copy of all code compiles in half the time.
race_test() { go_test -race -gcflags='all=-l -dwarf=false' "$@"; }

part_race() {
	race_test -p 2 -short "${concurrent_packages[@]}"
	race_test -run '^TestConformance$' "${transports[@]}"
	race_test -short -run '^TestVirtualClock$' ./integration/combination
}

# The benchmark's tests are of the full tier. Linting has checked that it compiles.
part_modules() { in_workspace go_test ./examples/nats/... ./integration/{example,orm}/...; }

part_browser() {
	local axe
	axe=$(scripts/dashboard.sh axe)
	# chromedp also finds Google Chrome, and fails if there is no browser at all.
	[ -n "${CONSUMER_TEST_CHROMIUM:-}" ] || scripts/brokers.sh chromium >&2 || say "looking for Google Chrome instead"
	export CONSUMER_TEST_AXE=$axe CONSUMER_REQUIRE_BROKERS=$CONSUMER_REQUIRE_BROKERS,browser
	in_workspace go_test ./integration/browser/...
}

part_frameworks() {
	provide frameworks
	CONSUMER_REQUIRE_BROKERS+=,sdk-tools full_test -run ^TestTheFirstExample ./integration/frameworks
}

# The parts of the full tier, beside those of parts.txt.

full_tier() { echo packages "$(listed_parts)" race-all modules-all dashboard acceptance containers; }

listed_parts() { awk '/^[a-z]/ { print $1 }' scripts/parts.txt; }

run_listed() {
	local line
	read -ra line < <(grep "^$1 " scripts/parts.txt)
	CONSUMER_REQUIRE_BROKERS+=,baseline full_test "${line[@]:1}"
}

# This part has every package that parts.txt does not name.
part_packages() {
	local listed packages
	mapfile -t listed < <(grep -v '^#' scripts/parts.txt | grep -o '\./[^ ]*')
	mapfile -t packages < <(packages_of ./... "${listed[@]}")
	full_test "${packages[@]}"
	go_test -tags faults -run ^TestFault ./core
}

part_race-all() {
	local packages
	mapfile -t packages < <(packages_of ./... ./integration/... ./examples/... ./internal/testenv/...)
	race_test -p 2 -skip ^TestConformance$ "${packages[@]}"
}

part_modules-all() { in_workspace full_test ./examples/nats/... ./integration/{bench,example,orm}/...; }

part_dashboard() { CONSUMER_TEST_FULL=1 part_browser; }

part_acceptance() {
	CONSUMER_ACCEPTANCE=full full_test -p 1 ./integration/{delivery,postgres} \
		-run '^Test(WorkersKilledAtRandomMoments|HandlersWriteExactlyOnce|ForeignEnvelopes|DueTimes)/^(Redis|RabbitMQ|Kafka|PostgreSQL)$'
}

part_containers() { scripts/docker.sh scripts/containers.sh all; }

# These two run only on request. The data of soak does not fit into memory.

part_soak() { TMPDIR=/tmp CONSUMER_ACCEPTANCE=full full_test -p 1 -timeout=90m ./transport/... ./integration/...; }

part_mutants() { go run ./internal/testenv/mutants -run "${MUTANTS:-}"; }

# Running the parts.

all_parts() { compgen -A function part_ | sed 's/^part_//' && listed_parts; }

run_part() {
	set -e
	if declare -F "part_$1" >/dev/null; then "part_$1"; else run_listed "$1"; fi
}

# fingerprint covers the files, committed or not, and the settings that decide which tests run on which servers.
fingerprint() {
	{
		git rev-parse 'HEAD^{tree}'
		git diff --binary HEAD
		git ls-files -z --others --exclude-standard | xargs -0 cksum /dev/null
		go env GOVERSION GOFLAGS
		env | grep -E '^(CONSUMER_(TEST|REQUIRE|ACCEPTANCE)|MUTANTS=)' | grep -v ^CONSUMER_TEST_SERVERS= | sort
	} | git hash-object --stdin
}

# warn_of_missing_brokers names those whose tests were skipped, and says how to get them.
warn_of_missing_brokers() {
	local broker missing=
	for broker in postgres redis amqp kafka; do
		if selected "$broker" && [[ ,$CONSUMER_REQUIRE_BROKERS, != *,$broker,* ]]; then missing+=,$broker; fi
	done
	[ -z "$missing" ] ||
		echo "This run is INCOMPLETE. Start Docker or put micromamba into PATH, then run: make ${MAKE_TARGET:-test} TRANSPORT=${missing#,}"
}

: "${1:?usage: scripts/test.sh PART...}" "${CONSUMER_TEST_SERVERS:?run this script through scripts/servers.sh}"
if [ "$*" = full ]; then
	read -ra parts < <(full_tier | xargs)
	set -- "${parts[@]}"
fi
for part; do
	all_parts | grep -x -- "$part" >/dev/null || {
		say "unknown part $part; choose from: $(all_parts | xargs)"
		exit 2
	}
done
go build -o "$results/" ./internal/testenv/report

trap 'exit 130' INT TERM
set +e
summary='' status=0
for part; do
	tree=
	# Outside a clone there is no fingerprint, so every part runs.
	if [ "${RESUME:-}" = 1 ] && [ -e .git ]; then tree=$(fingerprint); fi
	if [ -n "$tree" ] && grep -qsx "$tree" "$results/$part.passed"; then
		summary+=$(printf '\nok    %-12s passed before on this tree' "$part")
		continue
	fi
	printf '\n== %s\n' "$part"
	rm -f "$results/$part".{json,passed}
	SECONDS=0 result=ok
	# This is not inside a condition, where the shell would ignore set -e.
	(run_part "$part")
	[ $? = 0 ] || result=FAIL status=1
	[ "$result" = FAIL ] || echo "$tree" >"$results/$part.passed"
	summary+=$(printf '\n%-4s  %-12s %4d s' "$result" "$part" "$SECONDS")
done
echo "$summary"
warn_of_missing_brokers
exit "$status"
