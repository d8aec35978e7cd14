package writeerr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
)

type reply string

func (r reply) Error() string { return string(r) }
func (reply) RedisError()     {}

func TestCauseComesFromTheCodeAndNotFromTheText(t *testing.T) {
	for err, want := range map[error]Cause{
		reply("OOM command not allowed"): Full,
		reply("ERR Error running script (call to f_1): @user_script:4: -READONLY You can't write"): ReadOnly,
		reply("ERR the key OOM is busy"): Refused,
		reply(MaxClientsReply):           NoConnections,
		reply("WRONGPASS invalid"):       Denied,
		errors.New("OOM timeout EOF"):    Unknown,
		context.DeadlineExceeded:         Unreachable,
		Mark(Full, io.EOF):               Full,
	} {
		if got := CauseOf(fmt.Errorf("publish: %w", err)); got != want {
			t.Errorf("%v: got %s, want %s", err, got, want)
		}
	}
}
