package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
)

// checkRights asks the server which of a consumer's commands the user may not run. A
// script that misses a right halfway leaves half of its work done, and a right that
// only recovery needs is missed when it is too late: so a consumer starts with all of
// them or not at all.
func (d *Driver) checkRights(ctx context.Context, queue string, k *keys, o Options) error {
	commands := k.consumerCommands()
	if o.WaitReplicas > 0 {
		commands = append(commands, command{[]string{"WAIT", "1", "0"}, nil})
	}
	if d.endpoint.topology == clustered {
		commands = append(commands, command{[]string{"ASKING"}, nil}, command{[]string{"CLUSTER", "SLOTS"}, nil})
	}
	var args []any
	for _, c := range commands {
		args = append(args, len(c.words))
		for _, word := range c.words {
			args = append(args, word)
		}
	}
	codes, err := d.scripts.rights.Run(ctx, d.of(k), []string{k.consumers}, args...).Text()
	if err != nil {
		return d.failure(fmt.Sprintf("open queue %s (key %s)", queue, k.consumers), err)
	}
	return d.explainRights(commands, codes)
}

// explainRights turns the reply of the rights script into an error, or nil.
func (d *Driver) explainRights(commands []command, codes string) error {
	var refused []int64
	var unknown []string
	for i, code := range codes {
		switch code {
		case 'n':
			refused = append(refused, int64(i))
		case 'u':
			unknown = append(unknown, commands[i].name())
		}
	}
	if len(unknown) > 0 {
		return core.Setupf("redis at %s does not have the required command %s: %s", d.endpoint, enumerate(unknown), needCommand)
	}
	missing, closed := lacking(commands, refused)
	var what []string
	if len(missing) > 0 {
		what = append(what, "run "+enumerate(missing))
	}
	if len(closed) > 0 {
		what = append(what, "use the keys "+enumerate(closed))
	}
	if len(what) == 0 {
		return nil
	}
	return &core.SetupError{Sentence: fmt.Sprintf(
		"the user of this URL at redis %s may not %s; give it the rights of a consumer (the line for ACL SETUSER is in docs/transports/redis.md)",
		d.endpoint, strings.Join(what, " and may not "))}
}

// lacking puts refused commands down to what the user lacks: a key of which every
// command is refused is closed to it, and any other refusal is of the command.
func lacking(commands []command, refused []int64) (missing, closed []string) {
	open := map[string]bool{}
	for i, c := range commands {
		for _, key := range c.keys {
			open[key] = open[key] || !slices.Contains(refused, int64(i))
		}
	}
	for _, i := range refused {
		shut := slices.DeleteFunc(slices.Clone(commands[i].keys), func(key string) bool { return open[key] })
		if closed = append(closed, shut...); len(shut) == 0 {
			missing = append(missing, commands[i].name())
		}
	}
	return missing, closed
}

func enumerate(words []string) string {
	slices.Sort(words)
	return strings.Join(slices.Compact(words), ", ")
}

// command is one command as the server is asked for it.
type command struct {
	words []string
	keys  []string // those among the words
}

func (c command) name() string {
	if c.words[0] == "CLUSTER" {
		return c.words[0] + " " + c.words[1]
	}
	return c.words[0]
}

// consumerCommands are those of a consumer, with the keys that it runs them on: what
// the scripts call, what the source calls itself, and what the host's metrics and its
// pause verbs do.
func (k *keys) consumerCommands() (commands []command) {
	on := func(key string, calls ...string) {
		for _, call := range calls {
			name, rest, _ := strings.Cut(call, " ")
			commands = append(commands, command{slices.Concat([]string{name, key}, strings.Fields(rest)), []string{key}})
		}
	}
	on(k.consumers, "ZADD 0 id", "ZCARD", "ZRANGE 0 0", "ZREM id", "ZREMRANGEBYRANK 0 0", "ZSCORE id")
	on(k.members, "SADD id", "SMEMBERS", "SREM id")
	on(k.gone, "ZADD 0 id", "ZREM id", "ZSCORE id")
	on(k.sequence+"id", "DEL", "GET", "SET 0")
	on(k.processing+"id", "LLEN", "LPUSH job", "LRANGE 0 0", "LREM 0 job", "LTRIM 0 0", "RPUSH job")
	on(k.found, "EXISTS", "HDEL job", "HGET job", "HINCRBY job 1", "HMGET job", "HSET job 1", "PEXPIRE 0")
	on(k.paused, "DEL", "EXISTS", "SET 0")
	on(k.bell, "DEL", "LPUSH ring", "PEXPIRE 0")
	on(k.delay, "ZADD 0 job", "ZCARD", "ZCOUNT 0 0", "ZRANGE 0 0", "ZRANGEBYSCORE 0 0", "ZRANK job", "ZREMRANGEBYRANK 0 0")
	for _, list := range k.lists {
		on(list, "EXISTS", "LINDEX 0", "LLEN", "LPUSH job", "LRANGE 0 0", "LTRIM 0 0", "RPUSH job")
	}
	for _, list := range k.graves() {
		on(list, "LLEN", "LPUSH job", "RPOP")
	}
	own := k.processing + "id"
	return append(commands,
		command{[]string{"BLMOVE", k.ready, own, "RIGHT", "LEFT", "0"}, []string{k.ready, own}},
		command{[]string{"BLPOP", k.bell, "0"}, []string{k.bell}},
		command{[]string{"TIME"}, nil},
	)
}
