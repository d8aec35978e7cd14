#!/usr/bin/env bash
# Makes the release of a tag such as v1.2.3. The workflow Release runs both steps.
#
#   scripts/release.sh build TAG [DIRECTORY]     build the archives and packages with dist.sh
#   scripts/release.sh publish TAG [DIRECTORY]   create the GitHub release with those files; needs gh
#
# Both first check the tag against the manifests and the changelog. DIRECTORY is dist by default.
. "$(dirname "$0")/common.sh"

usage() {
	echo "usage: scripts/release.sh build|publish TAG [DIRECTORY]" >&2
	exit 64
}

check_manifests() {
	local manifest declared
	for manifest in package.json sdk/{node/package.json,php/composer.json,python/pyproject.toml,python/goconsumer/_binary.py}; do
		declared=$(sed -nE 's/^ *("version":|version =|VERSION =) "(.*)",?$/\2/p' $manifest)
		if [ "$tag" != "v$declared" ]; then
			say "the tag is $tag, but $manifest has version $declared: change the version, or use the tag v$declared"
			exit 1
		fi
	done
}

# notes prints the version's section of the changelog.
notes() {
	awk -v version="$version" '$1 == "##" { inside = $2 == version; next } inside' CHANGELOG.md
}

check_changelog() {
	if [ -z "$(notes)" ]; then
		say "CHANGELOG.md has no section for $version: give its changes the heading \"## $version\""
		exit 1
	fi
}

build() {
	VERSION=$version scripts/dist.sh "$@"
}

publish() {
	local text files flags=(--verify-tag --title "$version" --notes-file -)
	text=$(notes)
	if [[ $version == *-* ]]; then
		flags+=(--prerelease)
	fi
	cd "${1:-dist}"
	shasum -a 256 --check --quiet checksums.txt
	read -ra files <<<"$(awk '{ printf "%s ", $2 }' checksums.txt)"
	gh release create "$tag" "${flags[@]}" "${files[@]}" checksums.txt <<<"$text"
}

[[ $# == [23] && $1 =~ ^(build|publish)$ ]] || usage
step=$1
tag=$2
version=${tag#v}
shift 2
check_manifests
check_changelog
"$step" "$@"
