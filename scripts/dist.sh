#!/usr/bin/env bash
# Builds a release's archives and packages: scripts/dist.sh [DIRECTORY]
#
# TARGETS narrows the platforms, and VERSION replaces the version of the libraries' manifests.
# DIST_CGO=1 lets a test reuse Go's build cache; its binary is not static.
# An archive has the binary and the files of archive.txt: the manual, and all that it links to.
# Every archive and package with the binary also has THIRD_PARTY_LICENSES, from licences.sh.
. "$(dirname "$0")/common.sh"

for tool in npm composer python3; do
	command -v $tool >/dev/null || {
		say "install $tool"
		exit 1
	}
done
declared=$(node -p 'require("./sdk/node/package.json").version')
version=${VERSION:-$declared}
version=${version#v}
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-(alpha|beta|rc)\.?[0-9]+)?$ ]] || {
	say "VERSION must be like 1.2.3 or 1.2.3-rc.1, which pip, npm and Composer all accept"
	exit 2
}
[ $# -gt 0 ] || rm -rf dist
mkdir -p "${1:-dist}"
out=$(cd "${1:-dist}" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
release=$work/release
licences=$release/THIRD_PARTY_LICENSES

python_tools=(wheel==0.48.0 flit_core==4.2.0)
export PYTHONPATH=$cache/tools/${python_tools[0]}-${python_tools[1]}
[ -d "$PYTHONPATH/wheel" ] || python3 -m pip install --quiet --target "$PYTHONPATH" "${python_tools[@]}"

# stage copies the files that git knows, so that no installed dependency is released.
stage() {
	mkdir "$release"
	xargs git ls-files -z -- <scripts/archive.txt | tar --null -T - -cf - | tar -xf - -C "$release"
	for manifest in sdk/{node/package.json,php/composer.json,python/pyproject.toml,python/goconsumer/_binary.py}; do
		sed "s/\"$declared\"/\"$version\"/" $manifest >"$release/$manifest"
	done
}

pack_libraries() {
	(cd "$release/sdk/node" && npm pack --silent --pack-destination "$out")
	composer --working-dir="$release/sdk/php" --no-interaction --quiet archive --format=tar --dir="$out" --file="goconsumer-consumer-$version"
	(cd "$release/sdk/python" && python3 -m flit_core.wheel --outdir "$work" >/dev/null)
}

# pack_wheel BINARY TAGS adds the binary to the library's scripts, which pip installs beside python.
pack_wheel() {
	local dir unpacked
	dir=$(mktemp -d "$work/XXXXXX")
	python3 -m wheel unpack --dest "$dir" "$work"/*.whl >/dev/null
	unpacked=$(echo "$dir"/*)
	mkdir -p "$unpacked/${unpacked##*/}.data/scripts"
	cp "$1" "$unpacked/${unpacked##*/}.data/scripts"
	cp "$licences" "$unpacked"/*.dist-info
	python3 -m wheel pack --dest-dir "$dir" "$unpacked" >/dev/null
	python3 -m wheel tags --remove --platform-tag "$2" "$dir"/*.whl
	mv "$dir"/*.whl "$out"
}

# pack_npm BINARY OS CPU makes a package that npm installs only on that platform.
pack_npm() {
	local dir
	dir=$(mktemp -d "$work/XXXXXX")
	cp "$1" LICENSE "$licences" "$dir"
	cat >"$dir/package.json" <<-JSON
		{
		  "name": "goconsumer-$2-$3", "version": "$version", "description": "The program consumer for goconsumer",
		  "license": "MIT", "os": ["$2"], "cpu": ["$3"], "preferUnplugged": true
		}
	JSON
	(cd "$dir" && npm pack --silent --pack-destination "$out")
}

pack_archive() {
	local name=$out/consumer_${version}_$1
	case $1 in
	windows_*) (cd "$release" && python3 -m zipfile -c "$name.zip" ./*) ;;
	*) (cd "$release" && tar -czf "$name.tar.gz" -- *) ;;
	esac
}

pack_platform() {
	local os=${1%_*} arch=${1#*_} binary=$release/consumer tags
	# The binaries for Linux are static, so they run with glibc and musl.
	case $1 in
	linux_amd64) tags=manylinux2014_x86_64.musllinux_1_1_x86_64 ;;
	linux_arm64) tags=manylinux2014_aarch64.musllinux_1_1_aarch64 ;;
	darwin_amd64) tags=macosx_12_0_x86_64 ;;
	darwin_arm64) tags=macosx_12_0_arm64 ;;
	windows_amd64) tags=win_amd64 binary+=.exe ;;
	*) say "unknown target $1" && exit 2 ;;
	esac
	local platform=(CGO_ENABLED="${DIST_CGO:-0}" GOOS="$os" GOARCH="$arch")
	env "${platform[@]}" scripts/licences.sh >"$licences"
	env "${platform[@]}" go build -trimpath -ldflags "-s -w -X main.version=$version" -o "$binary" ./cmd/consumer
	pack_archive "$1"
	pack_wheel "$binary" "$tags"
	pack_npm "$binary" "${os/windows/win32}" "${arch/amd64/x64}"
	rm "$binary"
}

stage
pack_libraries
for target in ${TARGETS:-linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64}; do
	pack_platform "$target"
done
cd "$out"
shasum -a 256 -- consumer_* goconsumer-* >checksums.txt
