#!/usr/bin/env bash
# Keeps the time zones of internal/base/zones current.
#
#   scripts/zones.sh check    fail if there is a newer release; the workflow Release runs this
#   scripts/zones.sh update   replace them with the latest release
#
# The source is IANA's time zone database, which is in the public domain, as compiled in PyPI's package tzdata.
. "$(dirname "$0")/common.sh"

[[ $# == 1 && $1 =~ ^(check|update)$ ]] || {
	echo "usage: scripts/zones.sh check|update" >&2
	exit 64
}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python3 -m pip download --quiet --disable-pip-version-check --no-deps --only-binary=:all: --dest "$work" tzdata

python3 - "$1" "$work"/*.whl internal/base/zones/zones.zip <<-'PYTHON'
	import sys, zipfile

	action, wheel, path = sys.argv[1:]
	source = zipfile.ZipFile(wheel)
	latest = source.read("tzdata/zoneinfo/tzdata.zi").split()[2]  # It starts with "# version 2026f".

	if action == "check":
	    ours = zipfile.ZipFile(path).comment
	    if ours < latest:
	        sys.exit(f"zones: the time zones are {ours.decode()}, but {latest.decode()} is out: run scripts/zones.sh update")
	else:
	    with zipfile.ZipFile(path, "w") as archive:
	        archive.comment = latest
	        for name in sorted(source.read("tzdata/zones").decode().split()):
	            # A ZipInfo has a fixed date, so the same release gives the same file.
	            archive.writestr(zipfile.ZipInfo(name), source.read("tzdata/zoneinfo/" + name), zipfile.ZIP_DEFLATED)
PYTHON
