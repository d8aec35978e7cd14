package deadops

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/deadletter"
)

// Seeker is implemented by stores that can start at an entry without reading the earlier ones.
type Seeker interface {
	// Seek visits the entries from a position on, with their positions. The start is 0. As in Search, it
	// may leave out entries that f does not match.
	Seek(ctx context.Context, f deadletter.Filter, from int64, visit func(e *deadletter.Entry, position int64) error) error
}

// ErrBadCursor means that a cursor is not from a previous page.
var ErrBadCursor = errors.New("the cursor is not from a previous page")

// positionPrefix starts the cursors of a Seeker. Any other cursor is the number of matches to skip, because a broker's queue
// can be read only from its start.
const positionPrefix = "p"

// SelectPage visits up to f.Limit matching entries from a cursor on, and returns the cursor of the next page, if there is one.
func SelectPage(ctx context.Context, s deadletter.Store, f deadletter.Filter, cursor string, visit func(*deadletter.Entry) error) (next string, _ error) {
	digits, isPosition := strings.CutPrefix(cmp.Or(cursor, "0"), positionPrefix)
	start, err := strconv.ParseUint(digits, 10, 62)
	seeker, canSeek := s.(Seeker)
	if err != nil || (isPosition && !canSeek) {
		return "", ErrBadCursor
	}
	from, skip, left := int64(0), int64(start), f.Limit
	if isPosition {
		from, skip = skip, 0
	}
	take := func(e *deadletter.Entry, position int64) error {
		switch {
		case !f.Match(e):
			return nil
		case skip > 0:
			skip--
			return nil
		case left > 0:
			left--
			return visit(e)
		case canSeek:
			next = positionPrefix + strconv.FormatInt(position, 10)
		default:
			next = strconv.FormatInt(int64(start)+int64(f.Limit), 10)
		}
		return deadletter.ErrEnough
	}
	if !canSeek {
		err = search(ctx, s, f, func(page deadletter.Page) error {
			return EachOf(page, func(e *deadletter.Entry) error { return take(e, 0) })
		})
		return next, err
	}
	err = f.Check()
	if err == nil {
		err = seeker.Seek(ctx, f, from, take)
	}
	return next, err
}

// EachOf visits the entries of a page until one returns an error.
func EachOf(page deadletter.Page, visit func(*deadletter.Entry) error) error {
	for _, e := range page.Entries() {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}
