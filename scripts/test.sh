#!/usr/bin/env bash
# Runs parts of the test suite on shared servers: scripts/test.sh PART...
#
# Each part_NAME function below is a part. A failing part does not stop the others. The
# events of go test -json are kept in .build/test/PART.json.
. "$(dirname "$0")/common.sh"
events=$PWD/.build/test
scratch=

# The compiler and the linker need a quarter less CPU if they collect garbage only near 1 GiB. Their
# output is the same, so the flag does not split the build cache.
quick_tools='-toolexec=env GOGC=off GOMEMLIMIT=1GiB'

# go_test ARGUMENT... prints failures, the tests per server version and the reasons for skips.
go_test() {
	go test "$quick_tools" -json -vet=off -count=1 -timeout=30m "$@" | tee -a "$events/$part.json" | "$events/report"
}

full_test() { CONSUMER_TEST_FULL=1 go_test "$@"; }

# packages_except REGEXP sets the array packages.
packages_except() {
	local list
	list=$(go list ./... | grep -Ev "/consumer/($1)(/|\$)")
	read -ra packages <<<"${list//$'\n'/ }"
}

# fault_points runs the tests that need the build tag faults.
fault_points() { go_test -tags faults -run ^TestFault ./core; }

# full_only matches the packages whose tests are all of the full tier. The default part would
# compile and link them, and testcontainers, only to skip every test.
full_only='/integration(/(node|outage|producers|upgrade))?$'

# check_full_only fails if one of those packages has a test that the default part should run.
check_full_only() {
	local list
	list=$(go list ./integration/... | grep -E "$full_only")
	read -ra packages <<<"${list//$'\n'/ }"
	go test -v -vet=off "${packages[@]}" >"$events/full_only.txt"
	# A test also passes if all its subtests are skipped, so only those without subtests count.
	list=$(awk '$1 == "---" {
		if ($2 == "PASS:") passed[$3]
		parent = $3
		while (sub("/[^/]*$", "", parent)) delete passed[parent]
	} END { for (name in passed) print name }' "$events/full_only.txt")
	if [ -n "$list" ]; then
		say "make test leaves out ${list//$'\n'/, }: call testenv.Full there, or take the package out of full_only"
		return 1
	fi
}

# compile_ahead PACKAGE... compiles tests at the lowest priority until the part ends. go test
# compiles nothing while its three slots hold tests that wait.
compile_ahead() {
	nice -n 19 go list "$quick_tools" -export -test "$@" &>/dev/null &
}

# memory_has_room reports whether /dev/shm can hold and run the tests' programs and databases.
memory_has_room() {
	local free options
	read -r free options < <(findmnt --bytes --noheadings --output AVAIL,OPTIONS /dev/shm 2>/dev/null) || return
	[ "$free" -ge $((2 << 30)) ] && [[ $options != *noexec* ]]
}

# trade_memory_for_cpu lasts until the part ends. A test's tables are created twice as fast in memory.
trade_memory_for_cpu() {
	export GOGC=400
	if [ -z "${TMPDIR:-}" ] && memory_has_room; then
		scratch=$(mktemp -d /dev/shm/consumer-test-XXXXXX)
		chmod 1777 "$scratch" # root runs the servers as nobody
		export TMPDIR=$scratch
		export GOTMPDIR=${GOTMPDIR:-/tmp} # a cold build could fill the memory
	fi
}

# clean_up ends a part's background jobs and removes its temporary files.
clean_up() {
	jobs -pr | xargs kill 2>/dev/null || true
	[ -z "$scratch" ] || rm -rf "$scratch"
}

part_default() {
	local list
	# The transports wait longest, so they start first.
	list=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./transport/... ./... | grep -Ev "$full_only")
	read -ra packages <<<"${list//$'\n'/ }"
	trade_memory_for_cpu
	compile_ahead "${packages[@]}"
	go_test -p 3 "${packages[@]}" # three packages at a time: they mostly wait for servers
	fault_points
}

part_race() {
	packages_except 'integration|examples|internal/testenv'
	go_test -race -short "${packages[@]}"
	go_test -race -run '^TestConformance$' ./transport/{redis,amqp,kafka,postgres}
}

part_packages() {
	packages_except 'integration|transport'
	full_test -p 3 "${packages[@]}"
	fault_points
}

part_transports() { full_test ./transport/...; }

part_integration() {
	local status=0
	# Its clusters take both cores, and its faults have time limits, so it runs alone.
	full_test ./integration/outage || status=1
	packages_except 'integration/outage'
	mapfile -t packages < <(printf '%s\n' "${packages[@]}" | grep -E '/consumer/integration(/|$)')
	full_test "${packages[@]}" || status=1
	check_full_only
	return "$status"
}

part_upgrade() { CONSUMER_REQUIRE_BROKERS+=,baseline full_test ./integration/upgrade; }

part_modules() {
	local module status=0
	for module in $(nested_modules); do
		(cd "$module" && go_test ./...) || status=1
	done
	return "$status"
}

part_acceptance() {
	CONSUMER_ACCEPTANCE=full full_test -p 1 ./integration/{delivery,postgres} \
		-run '^Test(WorkersKilledAtRandomMoments|HandlersWriteExactlyOnce|ForeignEnvelopes|DueTimes)/^(Redis|RabbitMQ|Kafka|PostgreSQL)$'
}

part_soak() { CONSUMER_ACCEPTANCE=full full_test -p 1 -timeout=90m ./transport/... ./integration/...; }

part_mutants() { go run ./internal/testenv/mutants -run "${MUTANTS:-}"; }

part_containers() { scripts/docker.sh scripts/containers.sh all; }

# tests_in DIRECTORY REGEXP prints a -run pattern for the tests in the files whose whole names match.
tests_in() {
	local names
	names=$(printf '%s\n' "$1"/* | grep -E "/$2\$" | xargs sed -En 's/^func (Test[^(]*)\(t .*/\1/p' | paste -sd '|' -)
	echo "^($names)\$"
}

# part_slice runs the line of scripts/slices.txt that the commit hash, or SLICE, selects.
part_slice() {
	local slices count number package pattern
	slices=$(grep '^\./' scripts/slices.txt)
	count=$(wc -l <<<"$slices")
	number=${SLICE:-$((0x$(git rev-parse HEAD | cut -c1-7) % count + 1))}
	read -r package pattern < <(sed -n "${number}p" <<<"$slices")
	echo "SLICE=$number of $count: $package $pattern"
	[[ $pattern != *_test.go ]] || pattern=$(tests_in "$package" "$pattern")
	full_test -timeout=8m -run "$pattern" "$package"
	grep -q '"Action":"pass".*"Test":' "$events/slice.json" || {
		say "the slice ran no test"
		return 1
	}
}

# provision PART... installs what the parts need and runs this script again beside the servers.
provision() {
	local part tier=default environment
	for part; do
		declare -F "part_$part" >/dev/null || {
			say "unknown part $part; choose from: $(compgen -A function part_ | sed 's/^part_//' | xargs)"
			exit 2
		}
		case $part in packages | transports | integration | mutants | soak) tier=full ;; esac
	done
	environment=$(scripts/brokers.sh env "$tier")
	eval "$environment"
	go build -o "$events/" ./internal/testenv/{report,withservers}
	[ -z "${CONSUMER_TEST_SERVERS:-}" ] || exec scripts/test.sh --provisioned "$@"
	[ "$tier" = default ] || export CONSUMER_TEST_FULL=1
	exec "$events/withservers" scripts/test.sh --provisioned "$@"
}

[ "${1:?usage: scripts/test.sh PART...}" = --provisioned ] || provision "$@"
shift
unset CONSUMER_TEST_FULL
trap 'exit 130' INT TERM
set +e
summary='' status=0
for part; do
	printf '\n== %s\n' "$part"
	rm -f "$events/$part.json"
	SECONDS=0 result=ok
	# Not inside a condition, where the shell would ignore set -e.
	(set -e && trap clean_up EXIT && "part_$part")
	[ $? = 0 ] || result=FAIL status=1
	summary+=$(printf '\n%-4s  %-12s %4d s' "$result" "$part" "$SECONDS")
done
echo "$summary"
exit "$status"
