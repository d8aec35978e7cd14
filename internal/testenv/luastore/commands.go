package luastore

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// keyspace is the data of a Store.
type keyspace struct {
	values       map[string]*value
	now          time.Time
	expireAtSize int // number of keys at which the expired ones are removed
}

// value is a string, a hash, or a sorted set with its scores as text.
type value struct {
	text    string
	fields  map[string]string // nil for a string
	expires time.Time
}

// commands are the Redis commands that scripts may use. docs/reference/redis.md lists them as an ACL.
// A reply is nil, a string, an int or a list of those. The interpreter reports a panic, as after
// too few arguments, as the script's error.
var commands = map[string]func(k *keyspace, args []string) any{
	"TIME": func(k *keyspace, _ []string) any {
		return []any{strconv.FormatInt(k.now.Unix(), 10), strconv.Itoa(k.now.Nanosecond() / 1000)}
	},
	"GET": (*keyspace).get, "SET": (*keyspace).set, "DEL": (*keyspace).del, "PEXPIRE": (*keyspace).expire,

	"HGET": (*keyspace).field, "HMGET": (*keyspace).someFields, "HGETALL": (*keyspace).allFields, "HLEN": (*keyspace).size,
	"HSET": (*keyspace).setFields, "HINCRBY": (*keyspace).increment, "HDEL": (*keyspace).remove,

	"ZSCORE": (*keyspace).field, "ZCARD": (*keyspace).size, "ZRANGE": (*keyspace).sortedRange,
	"ZCOUNT": func(k *keyspace, args []string) any { return len(k.between(args[0], args[1], args[2])) },
	"ZADD":   (*keyspace).setScores, "ZREM": (*keyspace).remove,
}

var readCommands = []string{"TIME", "GET", "HGET", "HMGET", "HGETALL", "HLEN", "ZSCORE", "ZCARD", "ZRANGE", "ZCOUNT"}

func (v *value) expired(now time.Time) bool { return !v.expires.IsZero() && !now.Before(v.expires) }

func (k *keyspace) expireAll() {
	maps.DeleteFunc(k.values, func(_ string, v *value) bool { return v.expired(k.now) })
	k.expireAtSize = max(2*len(k.values), 1024)
}

func (k *keyspace) find(key string) *value {
	if v := k.values[key]; v != nil && !v.expired(k.now) {
		return v
	}
	delete(k.values, key)
	return nil
}

func (k *keyspace) after(millis string) time.Time {
	return k.now.Add(time.Duration(parseInt(millis)) * time.Millisecond)
}

func (k *keyspace) get(args []string) any {
	if v := k.find(args[0]); v != nil {
		return v.text
	}
	return nil
}

// set has the options NX, GET and PX.
func (k *keyspace) set(args []string) (reply any) {
	old, options := k.get(args), args[2:]
	if old == nil || !slices.Contains(options, "NX") {
		v := &value{text: args[1]}
		if i := slices.Index(options, "PX"); i >= 0 {
			v.expires = k.after(options[i+1])
		}
		k.values[args[0]], reply = v, "OK"
	}
	if slices.Contains(options, "GET") {
		return old
	}
	return reply
}

func (k *keyspace) del(keys []string) any {
	n := 0
	for _, key := range keys {
		if k.find(key) != nil {
			delete(k.values, key)
			n++
		}
	}
	return n
}

// expire has no options.
func (k *keyspace) expire(args []string) any {
	v := k.find(args[0])
	if v == nil {
		return 0
	}
	v.expires = k.after(args[1])
	return 1
}

// fields returns nil for a missing key.
func (k *keyspace) fields(key string) map[string]string {
	if v := k.find(key); v != nil {
		return v.fields
	}
	return nil
}

func (k *keyspace) size(args []string) any { return len(k.fields(args[0])) }

func (k *keyspace) field(args []string) any {
	if text, ok := k.fields(args[0])[args[1]]; ok {
		return text
	}
	return nil
}

func (k *keyspace) someFields(args []string) any {
	var reply []any
	for _, name := range args[1:] {
		reply = append(reply, k.field([]string{args[0], name}))
	}
	return reply
}

func (k *keyspace) allFields(args []string) any {
	var reply []any
	for name, text := range k.fields(args[0]) {
		reply = append(reply, name, text)
	}
	return reply
}

func (k *keyspace) setFields(args []string) any {
	if k.find(args[0]) == nil {
		k.values[args[0]] = &value{fields: map[string]string{}}
	}
	fields := k.fields(args[0])
	before := len(fields)
	for pair := range slices.Chunk(args[1:], 2) {
		fields[pair[0]] = pair[1]
	}
	return len(fields) - before
}

func (k *keyspace) increment(args []string) any {
	n := parseInt(k.fields(args[0])[args[1]]) + parseInt(args[2])
	k.setFields([]string{args[0], args[1], strconv.FormatInt(n, 10)})
	return int(n)
}

func (k *keyspace) remove(args []string) any {
	fields := k.fields(args[0])
	before := len(fields)
	for _, name := range args[1:] {
		delete(fields, name)
	}
	if len(fields) == 0 {
		delete(k.values, args[0])
	}
	return before - len(fields)
}

// setScores has no options.
func (k *keyspace) setScores(args []string) any {
	for pair := range slices.Chunk(args[1:], 2) {
		pair[0], pair[1] = pair[1], formatScore(parseScore(pair[0]))
	}
	return k.setFields(args)
}

type scored struct {
	member string
	score  float64
}

func formatScore(score float64) string { return strconv.FormatFloat(score, 'f', -1, 64) }

func parseScore(text string) float64 {
	score, err := strconv.ParseFloat(text, 64)
	if err != nil {
		panic(err)
	}
	return score
}

// between returns the members in a range of scores, unsorted. A bound after "(" is exclusive.
func (k *keyspace) between(key, from, to string) (members []scored) {
	from, afterLow := strings.CutPrefix(from, "(")
	to, beforeHigh := strings.CutPrefix(to, "(")
	low, high := parseScore(from), parseScore(to)
	for member, text := range k.fields(key) {
		score := parseScore(text)
		meetsLow := score > low || (score == low && !afterLow)
		meetsHigh := score < high || (score == high && !beforeHigh)
		if meetsLow && meetsHigh {
			members = append(members, scored{member, score})
		}
	}
	return members
}

// sortedRange has the options BYSCORE, REV, LIMIT and WITHSCORES.
func (k *keyspace) sortedRange(args []string) any {
	options, from, to := args[3:], "-inf", "+inf"
	byScore, reverse := slices.Contains(options, "BYSCORE"), slices.Contains(options, "REV")
	if byScore && reverse {
		from, to = args[2], args[1]
	} else if byScore {
		from, to = args[1], args[2]
	}
	members := k.between(args[0], from, to)
	slices.SortFunc(members, func(a, b scored) int { return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.member, b.member)) })
	if reverse {
		slices.Reverse(members)
	}
	first, end := 0, len(members)
	if i := slices.Index(options, "LIMIT"); i >= 0 {
		first = int(parseInt(options[i+1]))
		if parseInt(options[i+2]) >= 0 {
			end = first + int(parseInt(options[i+2]))
		}
	} else if !byScore {
		first, end = rank(args[1], len(members)), rank(args[2], len(members))+1
	}
	var reply []any
	for i := max(first, 0); i < min(end, len(members)); i++ {
		reply = append(reply, members[i].member)
		if slices.Contains(options, "WITHSCORES") {
			reply = append(reply, formatScore(members[i].score))
		}
	}
	return reply
}

// rank counts a negative index from the end.
func rank(index string, size int) int {
	n := int(parseInt(index))
	if n < 0 {
		return size + n
	}
	return n
}

// parseInt returns 0 for the empty value of a missing field.
func parseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
