package state

import (
	"crypto/sha1" //nolint:gosec // Redis names scripts by this hash
	"embed"
	"encoding/hex"
	"io/fs"
	"strings"
	"sync"
)

//go:embed lua/*.lua
var sources embed.FS

// UndeclaredMarker starts the reply of a script that needs more keys; see lua/frame.lua.
const UndeclaredMarker = "\xffundeclared"

// Script is an atomic operation in Lua, for Redis.
type Script struct {
	// assembled does its work at the first use. Every command of the binary loads all scripts, and runs few.
	assembled func() assembly
}

// assembly is a script with its includes, inside the frame.
type assembly struct {
	keys   []string // suffixes that every call declares
	source string
	hash   string
}

// LoadScript returns lua/NAME.lua, whose first use panics if it is missing. The file is the body of a
// function(key, ...) that returns a string or a list of strings. It must be safe to repeat, because
// a Cluster client resends a call whose reply is lost. It may use:
//
//	now()                     the store's time in microseconds
//	set(key, value, ...)      SET, with NX or GET as the first option if used
//	write(command, key, ...)  a write to a hash or sorted set that needs memory
//	redis.call(command, ...)  any other command of the role in package redisstate
//	declared(name)            name if the call has declared that key, and otherwise false
//	lacksKeys()               whether declared has returned false
//	shared()                  the values of Call.Shared
//
// A script touches only the keys that it declares, which start with key and share its {hash tag}.
// The comment "-- @keys :a :b" lists the suffixes that it always needs, and Call.Keys adds others.
// A script that finds out from its data which keys it needs asks declared. If it lacks one, it
// must return without a write; Store.Run then repeats the call with those keys.
//
// The comment "-- @include a b" inserts other files. If there is a line "-- @each", the function
// starts there, and the text before it runs once for a batch of calls. Lua prints numbers with 14
// digits, so format larger ones with %.0f.
func LoadScript(files fs.FS, name string) *Script {
	return &Script{assembled: sync.OnceValue(func() assembly { return assemble(files, name) })}
}

func assemble(files fs.FS, name string) assembly {
	var body strings.Builder
	keys := appendSource(&body, files, name)

	var frame strings.Builder
	appendSource(&frame, sources, "frame")
	setup, each, split := strings.Cut(body.String(), eachMarker)
	if !split {
		setup, each = "", setup
	}
	source := strings.NewReplacer(setupMarker, setup, scriptMarker, each).Replace(frame.String())
	hash := sha1.Sum([]byte(source)) //nolint:gosec // see the import
	return assembly{keys: keys, source: source, hash: hex.EncodeToString(hash[:])}
}

// Source returns the Lua text.
func (s *Script) Source() string { return s.assembled().source }

// Hash identifies the script in EVALSHA.
func (s *Script) Hash() string { return s.assembled().hash }

// KeyCount is the number of suffixes that every call declares.
func (s *Script) KeyCount() int { return len(s.assembled().keys) }

// The first two mark places in the frame.
const setupMarker, scriptMarker, eachMarker = "-- @setup", "-- @script", "-- @each"

// appendSource adds a file with its includes, and returns the keys that they declare. It leaves
// out comments, which an embedded Redis would parse at every call.
func appendSource(source *strings.Builder, files fs.FS, name string) (keys []string) {
	text, err := fs.ReadFile(files, "lua/"+name+".lua")
	if err != nil {
		panic(err)
	}
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(line, "-- @keys "):
			keys = append(keys, strings.Fields(line)[2:]...)
		case strings.HasPrefix(line, "-- @include "):
			for _, included := range strings.Fields(line)[2:] {
				keys = append(keys, appendSource(source, files, included)...)
			}
		case strings.HasPrefix(line, "-- @"), !strings.HasPrefix(line, "--"):
			source.WriteString(line)
		}
	}
	return keys
}

// Keys returns the KEYS of one run of the script; see lua/frame.lua.
func (s *Script) Keys(prefix string, calls []Call) []string {
	suffixes := s.assembled().keys
	keys := make([]string, len(calls), len(calls)*(1+len(suffixes))+len(calls[0].Keys)+1)
	for i, call := range calls {
		keys[i] = prefix + call.Key
	}
	for i, call := range calls {
		for _, suffix := range suffixes {
			keys = append(keys, keys[i]+suffix)
		}
		for _, suffix := range call.Keys {
			keys = append(keys, keys[i]+suffix)
		}
	}
	return keys
}
