package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/keyspace"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// CheckACL fails unless the user may run every command of a worker. A worker checks this
// at start, because a script that is denied halfway is not rolled back, and a command that
// only recovery needs would fail too late.
func CheckACL(ctx context.Context, q *broker.Queue) error {
	commands := workerCommands(q.Keys)
	if q.WaitReplicas > 0 {
		commands = append(commands, command{[]string{"WAIT", "1", "0"}, nil})
	}
	if q.IsOnCluster() {
		commands = append(commands, command{[]string{"ASKING"}, nil}, command{[]string{"CLUSTER", "SLOTS"}, nil})
	}
	var args []any
	for _, c := range commands {
		args = append(args, len(c.words))
		for _, word := range c.words {
			args = append(args, word)
		}
	}
	codes, err := script.CheckACL.Run(ctx, q.Client(), []string{q.Keys.Leases}, args...).Text()
	if err != nil {
		return q.Wrap(fmt.Sprintf("open queue %s (key %s)", q.Binding.Queue, q.Keys.Leases), err)
	}
	return aclError(q.Address(), commands, codes)
}

// aclError explains the reply of check_acl.lua. A denial is attributed to the key if every
// command on that key is denied, and otherwise to the command.
func aclError(server string, commands []command, codes string) error {
	allowed := map[string]bool{}
	for i, code := range codes {
		for _, key := range commands[i].keys {
			allowed[key] = allowed[key] || code != 'n'
		}
	}
	var unknown, deniedCommands, deniedKeys, denials []string
	for i, code := range codes {
		switch c := commands[i]; code {
		case 'u':
			unknown = append(unknown, c.name())
		case 'n':
			keys := slices.DeleteFunc(slices.Clone(c.keys), func(key string) bool { return allowed[key] })
			deniedKeys = append(deniedKeys, keys...)
			if len(keys) == 0 {
				deniedCommands = append(deniedCommands, c.name())
			}
		}
	}
	// Queue.CheckReplicas and the replication check try WAIT, and know the fix.
	unknown = slices.DeleteFunc(unknown, func(name string) bool { return strings.EqualFold(name, "WAIT") })
	if len(unknown) > 0 {
		return core.Setupf("redis at %s does not have the required command %s: %s", server, enumerate(unknown), broker.MissingCommandFix)
	}
	if len(deniedCommands) > 0 {
		denials = append(denials, "run "+enumerate(deniedCommands))
	}
	if len(deniedKeys) > 0 {
		denials = append(denials, "use the keys "+enumerate(deniedKeys))
	}
	if len(denials) == 0 {
		return nil
	}
	sentence := fmt.Sprintf("the user of this URL at redis %s may not %s; grant it a consumer's permissions (see ACL SETUSER in docs/reference/redis.md)",
		server, strings.Join(denials, " and may not "))
	return &core.SetupError{Sentence: sentence, Err: secret.Denied(errors.New(sentence))}
}

func enumerate(words []string) string {
	slices.Sort(words)
	return strings.Join(slices.Compact(words), ", ")
}

// command is a sample invocation for the ACL check.
type command struct {
	words []string
	keys  []string // the words that are keys
}

func (c command) name() string {
	if c.words[0] == "CLUSTER" {
		return c.words[0] + " " + c.words[1]
	}
	return c.words[0]
}

// workerCommands lists the commands of the scripts, the source, queue metrics and pausing.
func workerCommands(k *keyspace.Keys) (commands []command) {
	on := func(key string, calls ...string) {
		for _, call := range calls {
			name, rest, _ := strings.Cut(call, " ")
			commands = append(commands, command{slices.Concat([]string{name, key}, strings.Fields(rest)), []string{key}})
		}
	}
	on(k.Leases, "ZADD 0 id", "ZCARD", "ZRANGE 0 0", "ZREM id", "ZREMRANGEBYRANK 0 0", "ZSCORE id")
	on(k.Members, "SADD id", "SMEMBERS", "SREM id")
	on(k.Recovered, "ZADD 0 id", "ZREM id", "ZSCORE id")
	on(k.Sequence+"id", "DEL", "GET", "SET 0")
	on(k.Processing+"id", "LLEN", "LPUSH job", "LRANGE 0 0", "LREM 0 job", "LTRIM 0 0", "RPUSH job")
	on(k.Crashes, "EXISTS", "HDEL job", "HGET job", "HINCRBY job 1", "HMGET job", "HSET job 1", "PEXPIRE 0")
	on(k.Paused, "DEL", "EXISTS", "SET 0")
	on(k.Wakeup, "DEL", "LPUSH 0", "PEXPIRE 0")
	on(k.Delay, "ZADD 0 job", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZRANGEBYSCORE 0 0", "ZRANK job", "ZREMRANGEBYRANK 0 0")
	if k.SharedDelay != "" {
		on(k.SharedDelay, "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZREMRANGEBYRANK 0 0")
	}
	for _, list := range k.Lists {
		on(list, "EXISTS", "LINDEX 0", "LLEN", "LPUSH job", "LRANGE 0 0", "LTRIM 0 0", "RPUSH job")
	}
	for _, list := range k.DeadLists() {
		on(list, "LLEN", "LPUSH job", "RPOP")
	}
	if k.Keyed {
		g := k.Groups
		on(g.Jobs, "HDEL job", "HLEN", "HMGET job", "HSET job 1")
		on(g.Ranges, "HDEL key", "HMGET key", "HSET key 1")
		on(g.Held, "EXISTS", "HDEL key", "HMGET key", "HSET key 1")
		on(g.Turns, "EXISTS", "ZADD 0 key", "ZCOUNT 0 0", "ZRANGE 0 0", "ZRANGEBYSCORE 0 0", "ZREM key", "ZSCORE key")
		on(g.Large, "ZADD 0 key", "ZRANGE 0 0", "ZREM key")
		on(g.Blocked, "ZADD 0 key", "ZCARD", "ZRANGE 0 0", "ZREM key")
		on(g.Signal, "PEXPIRE 0", "XADD * turn 1")
		commands = append(commands, command{[]string{"XREAD", "STREAMS", g.Signal, "0"}, []string{g.Signal}})
	}
	own := k.Processing + "id"
	return append(commands,
		command{[]string{"BLMOVE", k.Ready, own, "RIGHT", "LEFT", "0"}, []string{k.Ready, own}},
		command{[]string{"BLPOP", k.Wakeup, "0"}, []string{k.Wakeup}},
		command{[]string{"TIME"}, nil},
	)
}

// Permits reports whether the user may run an optional command. It asks without a denial, which the
// server would count. If the server cannot tell, the caller has to try.
func Permits(ctx context.Context, q *broker.Queue, words ...any) bool {
	// No key is declared, because the user of a store may not use those of a queue.
	return script.CheckACL.Run(ctx, q.Client(), nil, append([]any{len(words)}, words...)...).Val() != "n"
}
