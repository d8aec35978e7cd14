package state

import (
	"context"
	"strconv"
)

var advanceScript = NewScript(`
local given = ...
local value = redis.call('GET', key) or '0'
if tonumber(given) <= tonumber(value) then return value end
set(key, given)
return given`)

// Advance raises a number that starts at 0 to at least value, and returns the number.
func (s *Store) Advance(ctx context.Context, key string, value int64) (int64, error) {
	replies, err := s.Run(ctx, advanceScript, Call{key, []string{strconv.FormatInt(value, 10)}})
	if err != nil {
		return 0, err
	}
	return parseInt(replies[0]), nil
}

// parseInt returns 0 for the empty value of a missing key.
func parseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
