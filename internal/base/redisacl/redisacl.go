// Package redisacl checks that a Redis user may run the commands of a role, and names the rules that it lacks.
// A script that is denied halfway is not rolled back, so a program checks before it begins its work.
package redisacl

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/base/secret"
)

//go:embed check.lua
var source string

var script = redis.NewScript(source)

// The letters in the script's reply.
const denied, unknown = 'n', 'u'

// Key is one key, or all keys with a prefix.
type Key struct {
	// Sample is the name of such a key.
	Sample string
	rule   string
}

// patternEscaper turns a name into a pattern. A rule cannot contain a space.
var patternEscaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, " ", "?")

// Named returns the Key of one name.
func Named(name string) Key { return Key{Sample: name, rule: "~" + patternEscaper.Replace(name)} }

// Below returns the Key of all names with a prefix.
func Below(prefix string) Key {
	return Key{Sample: prefix + "id", rule: "~" + patternEscaper.Replace(prefix) + "*"}
}

// Call is a sample of a command, with all its arguments.
type Call struct {
	Words []string
	// Keys are those among the words.
	Keys []Key
}

// On returns calls such as "HGET field", whose first argument is a key.
func On(key Key, calls ...string) (all Role) {
	for _, call := range calls {
		name, rest, _ := strings.Cut(call, " ")
		all = append(all, Call{Words: append([]string{name, key.Sample}, strings.Fields(rest)...), Keys: []Key{key}})
	}
	return all
}

// Keyless returns the call of a command that takes no key.
func Keyless(words ...string) Call { return Call{Words: words} }

func (c Call) name() string {
	if c.Words[0] == "CLUSTER" {
		return c.Words[0] + " " + c.Words[1]
	}
	return c.Words[0]
}

func (c Call) rule() string { return "+" + strings.ToLower(strings.ReplaceAll(c.name(), " ", "|")) }

// Role lists the calls that a kind of user must be allowed. Every role also runs scripts.
type Role []Call

// Check returns an error for secret.IsDenied if the user lacks a permission. It declares one of the role's keys.
// Before Redis 7, it finds only a user that may not run a script on that key.
func (r Role) Check(ctx context.Context, client redis.Scripter, key string) error {
	answers, err := r.ask(ctx, client, []string{key}, false)
	if err != nil {
		return r.Explain(err)
	}
	return r.denial(answers)
}

// CheckServer is Check that also returns the commands that the server does not have.
func (r Role) CheckServer(ctx context.Context, client redis.Scripter, key string) (unknownCommands []string, _ error) {
	answers, err := r.ask(ctx, client, []string{key}, true)
	if err != nil {
		return nil, r.Explain(err)
	}
	for i, answer := range answers {
		if answer == unknown {
			unknownCommands = append(unknownCommands, r[i].name())
		}
	}
	return sorted(unknownCommands), r.denial(answers)
}

// ask returns a letter for each call.
func (r Role) ask(ctx context.Context, client redis.Scripter, keys []string, findsUnknown bool) (string, error) {
	args := []any{findsUnknown}
	for _, call := range r {
		args = append(args, len(call.Words))
		for _, word := range call.Words {
			args = append(args, word)
		}
	}
	return script.Run(ctx, client, keys, args...).Text()
}

// denial attributes a denied call to its key if every call on that key is denied, and otherwise to its command.
func (r Role) denial(answers string) error {
	isAllowed := map[Key]bool{}
	for i, answer := range answers {
		for _, key := range r[i].Keys {
			isAllowed[key] = isAllowed[key] || answer != denied
		}
	}
	var rules []string
	for i, answer := range answers {
		if answer != denied {
			continue
		}
		closed := slices.DeleteFunc(slices.Clone(r[i].Keys), func(key Key) bool { return isAllowed[key] })
		for _, key := range closed {
			rules = append(rules, key.rule)
		}
		if len(closed) == 0 {
			rules = append(rules, r[i].rule())
		}
	}
	if len(rules) == 0 {
		return nil
	}
	return secret.Denied(fmt.Errorf("the Redis user lacks permissions; grant them with %s", command(rules)))
}

// Explain adds all rules of the role to a denial, because the server's reply names at most one. It returns other
// errors unchanged, and those that have rules already.
func (r Role) Explain(err error) error {
	if !secret.IsDenied(err) || strings.Contains(err.Error(), commandStart) {
		return err
	}
	rules := []string{"+eval", "+evalsha"}
	for _, call := range r {
		rules = append(rules, call.rule())
		for _, key := range call.Keys {
			rules = append(rules, key.rule)
		}
	}
	return fmt.Errorf("%w; this role needs all of %s", err, command(rules))
}

// commandStart has a space in its placeholder. If it is pasted unchanged, Redis refuses it instead of creating a user.
const commandStart = "`ACL SETUSER <user name> "

func command(rules []string) string {
	return commandStart + strings.Join(sorted(rules), " ") + "`"
}

func sorted(words []string) []string {
	slices.Sort(words)
	return slices.Compact(words)
}

// Permits reports whether the user may run an optional command. It asks without a denial, which the server would count.
// If the server cannot tell, the caller has to try.
func Permits(ctx context.Context, client redis.Scripter, words ...string) bool {
	// No key is declared, because the user of a store may not use those of a queue.
	answer, _ := Role{{Words: words}}.ask(ctx, client, nil, false)
	return answer != string(denied)
}
