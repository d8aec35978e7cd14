#!/usr/bin/env bash
# Prints the licences of the third-party code in the binary: scripts/licences.sh [DIRECTORY]
#
# DIRECTORY has the main package, and is cmd/consumer by default. GOOS, GOARCH and CGO_ENABLED select the build.
# It fails if a linked module has no licence file.
. "$(dirname "$0")/common.sh"
export LC_ALL=C
shopt -s nullglob nocasematch

program=${1:-cmd/consumer}
licence_name='^((un)?licen[cs]e|copying)([.-].*)?$'
notice_name='^(notice|patents|copyright)(\.md|\.txt)?$'

# linked_packages prints a line for each third-party package: its module's name and root, and its own directory.
linked_packages() {
	local standard
	standard="Go $(go env GOVERSION)|$(go env GOROOT)"
	go -C "$program" list -deps -f "
		{{- if .Standard}}$standard|{{.Dir}}
		{{- else if not .Module.Main}}{{.Module.Path}} {{.Module.Version}}|{{.Module.Dir}}|{{.Dir}}
		{{- end}}" .
}

# with_parents adds the directories up to the module's root. A module can include code under another licence.
with_parents() {
	local module root directory
	while IFS='|' read -r module root directory; do
		echo "$module|$root|$root"
		while [[ $directory == "$root"/* ]]; do
			echo "$module|$root|$directory"
			directory=${directory%/*}
		done
	done
}

# print_file TITLE FILE
print_file() {
	printf '\n======== %s\n\n' "$1"
	cat "$2"
}

# print_directory MODULE ROOT DIRECTORY fails if the directory is the module's root and has no licence.
print_directory() {
	local module=$1 root=$2 directory=$3 file licences=0
	for file in "$directory"/*; do
		[[ -f $file && -s $file && $file != *.go ]] || continue
		if [[ ${file##*/} =~ $licence_name ]]; then
			licences=$((licences + 1))
		elif ! [[ ${file##*/} =~ $notice_name ]]; then
			continue
		fi
		print_file "$module: ${file#"$root"/}" "$file"
	done
	if [ "$directory" = "$root" ] && [ $licences = 0 ]; then
		say "$module has no licence file in $root: use a version that has one, or remove the dependency"
		exit 1
	fi
}

directories=$(linked_packages | with_parents | sort -u)
cat <<-TEXT
	The program consumer includes the software below. Its own licence is in the file LICENSE.
	To get the source of a Go module, run: go mod download -json MODULE@VERSION
TEXT
while IFS='|' read -r module root directory; do
	print_directory "$module" "$root" "$directory"
done <<<"$directories"

# scripts/dashboard.sh copies each library of the dashboard together with its licence.
shopt -s failglob
for file in internal/web/dashboard/assets/third_party/LICENSE.*; do
	print_file "${file##*.}, in the dashboard" "$file"
done
