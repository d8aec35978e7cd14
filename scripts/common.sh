# shellcheck shell=bash
# Sourced by the other scripts. Changes to the repository root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Tools and servers are kept outside the checkout, so that all clones share them.
cache=${CONSUMER_CACHE:-${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/consumer}

say() { echo "$(basename "$0" .sh): $*" >&2; }

# nested_modules prints the directory of every Go module except the root.
nested_modules() {
	find . -name '.?*' -prune -o -name node_modules -prune -o -name testdata -prune -o -path './*/go.mod' -print | sed 's|/go.mod$||' | sort
}

# in_workspace COMMAND... runs a command with all modules in one Go workspace. They then share the root module's
# compiled packages, which with -trimpath they would not.
in_workspace() {
	local modules workspace=$PWD/.build/go.work
	mapfile -t modules < <(nested_modules)
	mkdir -p .build
	# Another script may be using the workspace, so the file is replaced whole.
	GOWORK=$workspace.$$.work go work init . "${modules[@]}"
	mv "$workspace.$$.work" "$workspace"
	GOWORK=$workspace "$@"
}

# provide TIER installs the servers and programs of a tier of brokers.sh, and puts them into PATH.
provide() {
	local environment
	environment=$(scripts/brokers.sh env "$1")
	eval "$environment"
}

# go_tool PACKAGE VERSION prints the path of a Go program. It compiles it only if PATH and conda-forge lack that version.
go_tool() {
	local name=${1##*/} version=$2
	local prefix=$cache/tools/$name-$version
	if [[ $("$name" --version 2>/dev/null) == *"$version"* ]]; then
		type -P "$name"
		return
	fi
	if [ ! -x "$prefix/bin/$name" ]; then
		say "installing $name $version into $prefix"
		conda_install "$name==$version" "$prefix" &>/dev/null || GOBIN=$prefix/bin go install "$1@v$version" >&2 || return
	fi
	echo "$prefix/bin/$name"
}

# conda_install PACKAGE PREFIX fails unless micromamba is in PATH.
conda_install() {
	type -P micromamba >/dev/null && micromamba create --quiet --yes --always-copy --prefix "$2" --override-channels --channel conda-forge "$1"
}

can_install() { [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; }

# apt_install PACKAGE... fails unless it runs as root on a system with apt-get.
apt_install() {
	can_install || return 1
	say "installing $* with apt-get"
	{
		flock 9 # apt-get fails while another one runs.
		apt-get update -qq
		# RUNLEVEL keeps the packages from starting their services.
		RUNLEVEL=1 DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"
	} >&2 9>/run/lock/consumer-apt
}

# selected TRANSPORT succeeds if CONSUMER_TEST_TRANSPORTS is empty or lists the transport.
selected() { [[ ,${CONSUMER_TEST_TRANSPORTS:-$1}, == *,$1,* ]]; }
