package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The state store remembers the address of each process, with a hash of its server's host and port. A test's server has
// a new port, so without new hashes the current build would see a move to another broker in every snapshot.
// The hashes are stored data, so this file repeats the product's formulas instead of calling them.

var storedAddress = regexp.MustCompile(`"id":"(\w+)","address":\{"transport":"(\w+)","kind":"(\w+)","queue":"(\w+)"\},"server":"(\w+)"`)

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// address is a match of storedAddress.
type address struct {
	id string
	// name is TRANSPORT/KIND/QUEUE.
	name       string
	serverHash string
}

func (a address) idOn(serverHash string) string { return shortHash(a.name + " " + serverHash) }

func findAddresses(lines []Line) []address {
	var found []address
	for _, field := range slices.Concat(lines...) {
		for _, match := range storedAddress.FindAllStringSubmatch(field, -1) {
			found = append(found, address{id: match[1], name: strings.Join(match[2:5], "/"), serverHash: match[5]})
		}
	}
	return found
}

// wantKnownServers refuses a snapshot whose addresses relocate could not translate.
func wantKnownServers(t *testing.T, lines []Line, serverHashes []string) {
	t.Helper()
	for _, a := range findAddresses(lines) {
		if !slices.Contains(serverHashes, a.serverHash) || a.id != a.idOn(a.serverHash) {
			t.Fatalf("the release computes the hashes of the address %s in another way than this package", a.name)
		}
	}
}

// relocate replaces the hash of a server, and the ids of the addresses on it.
func relocate(lines []Line, oldHash, newHash string) {
	pairs := []string{oldHash, newHash}
	for _, a := range findAddresses(lines) {
		if a.serverHash == oldHash {
			pairs = append(pairs, a.id, a.idOn(newHash))
		}
	}
	rewrite(lines, strings.NewReplacer(pairs...).Replace)
}
