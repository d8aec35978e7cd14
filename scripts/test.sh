#!/usr/bin/env bash
# Runs parts of the test suite on shared servers: scripts/test.sh PART...
#
# Each part_NAME function below is a part, and so is each line of parts.txt. "full" stands for all parts of the
# full tier. A failing part does not stop the others. With RESUME=1, a part that has passed on this tree is skipped.
# The events of go test -json are kept in .build/test/PART.json.
. "$(dirname "$0")/common.sh"
events=$PWD/.build/test
scratch=
tools="-toolexec='$PWD/scripts/toolexec.sh'"

# This many packages run at once. Most wait for servers, and testserver.Admit limits their load.
packages_at_once=$(($(getconf _NPROCESSORS_ONLN) + 3))

# These packages take longest, so they start first, and the short ones fill the time beside them.
slowest=(./transport/kafka ./integration/{combination,frameworks,delivery,features,commands,postgres,monitoring,stores,workflows} ./internal/feature/workflow)

# go_test ARGUMENT... prints failures, the tests per server version and the reasons for skips.
#
# Go reuses a package's result only if the variables that its tests read are unchanged. A test that uses
# a server or another program looks it up in PATH, so a PATH that differs in each run excludes those.
go_test() { test_events "$@" | report; }

test_events() { PATH=$PATH:/nonexistent/$$-$RANDOM go test "$tools" -json -vet=off -timeout=60m "$@"; }

report() { tee -a "$events/$part.json" | "$events/report"; }

full_test() { CONSUMER_TEST_FULL=1 go_test "$@"; }

# packages_except REGEXP sets the array packages to those with tests, the slowest first.
packages_except() {
	local list
	list=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${slowest[@]}" ./transport/... ./integration/... ./...)
	list=$(grep -Ev "$1" <<<"$list")
	read -ra packages <<<"${list//$'\n'/ }"
}

# fault_points runs the tests that need the build tag faults.
fault_points() { go_test -tags faults -run ^TestFault ./core; }

# full_only matches the packages whose tests are all of the full tier. The part integration would
# compile and link them, and testcontainers, only to skip every test.
full_only='/integration(/(compat|node|outage|producers|upgrade))?$'

# check_full_only fails if one of those packages has a test that the part integration should run.
check_full_only() {
	local list
	list=$(go list ./integration/... | grep -E "$full_only")
	read -ra packages <<<"${list//$'\n'/ }"
	go test "$tools" -v -vet=off "${packages[@]}" >"$events/full_only.txt"
	# A test also passes if all its subtests are skipped, so only those without subtests count.
	list=$(awk '$1 == "---" {
		if ($2 == "PASS:") passed[$3]
		parent = $3
		while (sub("/[^/]*$", "", parent)) delete passed[parent]
	} END { for (name in passed) print name }' "$events/full_only.txt")
	if [ -n "$list" ]; then
		say "make test-integration leaves out ${list//$'\n'/, }: call testenv.Full there, or take the package out of full_only"
		return 1
	fi
}

# memory_has_room reports whether TMPDIR is unset, and /dev/shm can hold and run the tests' programs and data.
memory_has_room() {
	local free options
	[ -z "${TMPDIR:-}" ] || return
	read -r free options < <(findmnt --bytes --noheadings --output AVAIL,OPTIONS /dev/shm 2>/dev/null) || return
	[ "$free" -ge $((6 << 30)) ] && [[ $options != *noexec* ]]
}

# trade_memory_for_cpu lasts until the part ends. A test's tables are created twice as fast in memory.
trade_memory_for_cpu() {
	export GOGC=400
	memory_has_room || return 0
	# A name that differed in each run would keep Go from reusing the results of tests with temporary files.
	scratch=/dev/shm/consumer-$(cksum <<<"$PWD" | cut -d' ' -f1)
	rm -rf "$scratch"
	mkdir -m 1777 "$scratch" # root runs the servers as nobody
	# A cold build could fill the memory. GOTMPDIR is set in a file, because t.TempDir would follow the variable.
	cp "$(go env GOENV)" "$scratch/goenv" 2>/dev/null || true
	GOENV=$scratch/goenv go env -w GOTMPDIR=/tmp
	export TMPDIR=$scratch GOENV=$scratch/goenv
}

# clean_up removes a part's temporary files.
clean_up() { [ -z "$scratch" ] || rm -rf "$scratch"; }

# Of these packages, the part default runs only quick_tests, and the part integration all others.
server_packages='/consumer/(integration(/.*)?|transport/(redis|amqp|kafka|postgres))$'
quick_tests='^Test(Conformance|WorkersKilledAtRandomMomentsLoseNothing|ARetriedJobKeepsItsBytesAndCountsItsAttempts)$'
quick_tests+='|^TestRealBrokers$/^(PostgreSQL|Redis)$'

# In the other packages, it leaves out only these: the suites of the stores on PostgreSQL, and long simulations of whole hosts.
long_tests='^Test(TablesAnswer.*|.*OnPostgres|Postgres(Store|AnswersLikeMemory)?'
long_tests+='|.*RandomGraph.*|WorkflowsObeyTheirAuthorsRules|LargeWorkflow.*|Races|SignalSteps|Branches'
long_tests+='|ManyKeysShareThreeHosts|BacklogKeepsItsKeyBusy|RateLimitPacesJobsWithoutSpendingAttempts'
long_tests+='|NewJobsPassALargeBurstOfBadOnes|NoJobDiesWhileOthersHaveAttemptsLeft|OutageLeavesNoDeadLetter|OutageWithoutAUsableStore'
long_tests+='|OneJobThatWaitsForAHandlerIsReportedAfterTheBacklogWarning|AnOutageUsesNoDeferralOfAJobThatWouldBeSkipped'
long_tests+='|HostsWithDifferentZoneRulesPublishEachTickOnce|SmallMessagesWithLargePayloadsAreNotAllDecodedAtOnce)$'

# packages_with_long_tests spares the part integration from linking all others.
packages_with_long_tests() {
	local package directory names=${long_tests#^}
	packages_except "$server_packages"
	go list -f '{{.ImportPath}} {{.Dir}}' "${packages[@]}" | while read -r package directory; do
		if grep -Eq "^func ${names%$}\(" "$directory"/*_test.go; then echo "$package"; fi
	done
}

part_default() {
	packages_except "$server_packages"
	trade_memory_for_cpu
	# Both runs below would otherwise compile the dependencies.
	go build "$tools" ./cmd/consumer/cli
	{
		local status=0
		test_events -p "$packages_at_once" -run "$quick_tests" ./integration/{combination,delivery} ./transport/{kafka,postgres,redis,amqp} >"$events/quick.json" &
		test_events -p "$packages_at_once" -skip "$long_tests" "${packages[@]}" || status=1
		wait $! || status=1
		cat "$events/quick.json"
		exit "$status"
	} | report
}

part_integration() {
	packages_except "$full_only"
	read -ra packages < <(printf '%s\n' "${packages[@]}" | grep -E "$server_packages" | xargs)
	trade_memory_for_cpu
	go_test -p "$packages_at_once" -skip "$quick_tests" "${packages[@]}"
	read -ra packages < <(packages_with_long_tests | xargs)
	go_test -p "$packages_at_once" -run "$long_tests" "${packages[@]}"
	fault_points
}

part_race() {
	packages_except '/consumer/(integration|examples|internal/testenv)(/|$)'
	trade_memory_for_cpu
	go_test -race -short -skip "$long_tests" "${packages[@]}"
	go_test -race -p "$packages_at_once" -run '^TestConformance$' ./transport/{kafka,postgres,redis,amqp}
}

# part_simulations has the long tests that the part race leaves out.
part_simulations() {
	read -ra packages < <(packages_with_long_tests | xargs)
	go_test -race -short -run "$long_tests" "${packages[@]}"
}

listed_parts() { awk '/^[a-z]/ { print $1 }' scripts/parts.txt; }

is_listed() { grep -q "^$1 " scripts/parts.txt; }

# run_listed NAME runs a line of parts.txt.
run_listed() {
	local line
	read -ra line < <(grep "^$1 " scripts/parts.txt)
	trade_memory_for_cpu
	full_test -p "$packages_at_once" "${line[@]:1}"
}

part_packages() {
	local listed
	listed=$(grep -o ' \./[^ ]*' scripts/parts.txt | xargs go list | paste -sd '|' -)
	packages_except "^($listed)\$"
	trade_memory_for_cpu
	full_test -p "$packages_at_once" "${packages[@]}"
	fault_points
	check_full_only
}

part_compat() {
	local environment
	environment=$(scripts/brokers.sh env frameworks)
	eval "$environment"
	CONSUMER_REQUIRE_BROKERS+=,baseline,sdk-tools full_test ./integration/compat
}

part_upgrade() { CONSUMER_REQUIRE_BROKERS+=,baseline full_test ./integration/upgrade; }

part_frameworks() { CONSUMER_REQUIRE_BROKERS+=,sdk-tools full_test -run ^TestTheFirstExample ./integration/frameworks; }

part_modules() {
	local module status=0
	for module in $(nested_modules); do
		[ "$module" != ./integration/browser ] || continue # make test-browser runs it.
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
	local part listed tier=default environment
	if [ "$*" = full ]; then
		read -ra listed < <(listed_parts | xargs)
		set -- packages "${listed[@]}" simulations modules acceptance containers
	fi
	for part; do
		declare -F "part_$part" >/dev/null || is_listed "$part" || {
			say "unknown part $part; choose from: $({ compgen -A function part_ | sed 's/^part_//' && listed_parts; } | xargs)"
			exit 2
		}
		if is_listed "$part" || [[ $part =~ ^(packages|frameworks|mutants|soak)$ ]]; then tier=full; fi
	done
	[ "$*" != frameworks ] || tier=frameworks
	environment=$(scripts/brokers.sh env "$tier")
	eval "$environment"
	go build -o "$events/" ./internal/testenv/{report,withservers}
	[ -z "${CONSUMER_TEST_SERVERS:-}" ] || exec scripts/test.sh --provisioned "$@"
	# The first examples use no shared broker.
	[ "$tier" != frameworks ] || exec scripts/test.sh --provisioned "$@"
	[ "$tier" = default ] || export CONSUMER_TEST_FULL=1
	# The shared brokers sync their files for every queue and topic. The data of soak would not fit.
	if memory_has_room && [[ $* != *soak* ]]; then
		TMPDIR=/dev/shm exec "$events/withservers" env -u TMPDIR scripts/test.sh --provisioned "$@"
	fi
	exec "$events/withservers" scripts/test.sh --provisioned "$@"
}

# fingerprint covers the files, committed or not, and the settings that decide which tests run on which servers.
fingerprint() {
	{
		git rev-parse 'HEAD^{tree}'
		git diff --binary HEAD
		git ls-files -z --others --exclude-standard | xargs -0 cksum /dev/null
		go env GOVERSION GOFLAGS
		env | grep -E '^(CONSUMER_(TEST|REQUIRE|ACCEPTANCE)|MUTANTS=|SLICE=)' | grep -v ^CONSUMER_TEST_SERVERS= | sort
	} | git hash-object --stdin
}

run_part() {
	set -e
	trap clean_up EXIT
	if is_listed "$1"; then run_listed "$1"; else "part_$1"; fi
}

# list_brokers says which brokers the tests have had. If one was missing, its last line says how to get it.
list_brokers() {
	local broker missing=
	for broker in postgres redis amqp kafka; do
		if ! selected "$broker"; then
			printf '%-18s not selected\n' "$broker"
		elif [[ ,$CONSUMER_REQUIRE_BROKERS, == *,$broker,* ]]; then
			printf '%-18s provided\n' "$broker"
		else
			printf '%-18s MISSING\n' "$broker"
			missing+=,$broker
		fi
	done
	[ -z "$missing" ] ||
		echo "This run is INCOMPLETE. Start Docker or put micromamba into PATH, then run: make ${MAKE_TARGET:-test} TRANSPORT=${missing#,}"
}

[ "${1:?usage: scripts/test.sh PART...}" = --provisioned ] || provision "$@"
shift
unset CONSUMER_TEST_FULL
trap 'exit 130' INT TERM
set +e
summary='' status=0
for part; do
	tree=
	# Outside a clone there is no fingerprint, so every part runs.
	if [ "${RESUME:-}" = 1 ] && [ -e .git ]; then tree=$(fingerprint); fi
	if [ -n "$tree" ] && grep -qsx "$tree" "$events/$part.passed"; then
		summary+=$(printf '\nok    %-12s passed before on this tree' "$part")
		continue
	fi
	printf '\n== %s\n' "$part"
	rm -f "$events/$part".{json,passed}
	SECONDS=0 result=ok
	# Not inside a condition, where the shell would ignore set -e.
	(run_part "$part")
	[ $? = 0 ] || result=FAIL status=1
	[ "$result" = FAIL ] || echo "$tree" >"$events/$part.passed"
	summary+=$(printf '\n%-4s  %-12s %4d s' "$result" "$part" "$SECONDS")
done
echo "$summary"
[ "$*" = frameworks ] || list_brokers
exit "$status"
