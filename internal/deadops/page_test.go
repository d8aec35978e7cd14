package deadops

import (
	"errors"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/deadletter"
)

func TestPagesOfAStoreThatCannotSeekCountTheMatches(t *testing.T) {
	t.Parallel()
	for cursor, want := range map[string]string{"": "j1 j3 >2", "2": "j5 j7 >4", "3": "j7 j9 >", "4": "j9 >", "9": ">"} {
		var got strings.Builder
		next, err := SelectPage(t.Context(), stock(), deadletter.Filter{Type: "mail.send", Limit: 2}, cursor, func(e *deadletter.Entry) error {
			got.WriteString(e.ID + " ")
			return nil
		})
		if got.String()+">"+next != want || err != nil {
			t.Errorf("cursor %q: %s>%s, %v; want %s", cursor, &got, next, err, want)
		}
	}
	for _, cursor := range []string{"-1", "x", "p", "p1", "9223372036854775807"} {
		_, err := SelectPage(t.Context(), stock(), deadletter.Filter{Limit: 2}, cursor, nil)
		if !errors.Is(err, ErrBadCursor) {
			t.Errorf("cursor %q: %v", cursor, err)
		}
	}
}
