package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/goconsumer/consumer/internal/testenv"
)

type listed struct {
	ID   string `json:"id"`
	Tags []int  `json:"tags"`
}

func listedRow(item listed) table.Row { return table.Row{item.ID, len(item.Tags), "x"} }

func listedItems(n int) []listed {
	items := make([]listed, n)
	for i := range items {
		items[i] = listed{"<\x1b" + strconv.Itoa(1_000_000+i), make([]int, i%2)}
	}
	return items
}

func TestListingPrintsTheSameAsItsWholeResult(t *testing.T) {
	for _, n := range []int{0, 1, 3, tableBlock, 2*tableBlock + 1} {
		items := listedItems(n)
		var rows, array, object bytes.Buffer
		whole := NewTable(&rows, "id", "number of tags", "last")
		for _, item := range items {
			whole.AppendRow(listedRow(item))
		}
		whole.Render()
		testenv.Must(t, WriteJSON(&array, items))
		testenv.Must(t, WriteJSON(&object, map[string]any{"a": 1, "items": items}))

		for want, output := range map[*bytes.Buffer]OutputFlag{&rows: OutputTable, &array: OutputJSON, &object: OutputJSON} {
			var got bytes.Buffer
			listing := NewListing(&got, output, listedRow, "id", "number of tags", "last")
			if want == &object {
				testenv.Must(t, listing.Within(map[string]int{"a": 1}, "items"))
			}
			for _, item := range items {
				testenv.Must(t, listing.Add(item))
			}
			testenv.Must(t, listing.End(nil))
			if got.String() != want.String() {
				t.Errorf("%d items as %s:\n%.300s\nwant\n%.300s", n, output, &got, want)
			}
		}
	}
}

// itemCounter counts the printed items.
type itemCounter int

func (c *itemCounter) Write(text []byte) (int, error) {
	*c += itemCounter(bytes.Count(text, []byte("<")))
	return len(text), nil
}

func TestListingHoldsAFewPagesAtMost(t *testing.T) {
	const total, pageSize = 10_000, 500
	for _, output := range []OutputFlag{OutputTable, OutputJSON} {
		var printed itemCounter
		listing, read := NewListing(&printed, output, listedRow, "id", "tags", "last"), 0
		more, err := EachInPages(total, pageSize, func(_ string, size int) ([]listed, string, error) {
			if held := read - int(printed); held > 4*pageSize {
				t.Fatalf("%s: %d of %d items are not printed", output, held, read)
			}
			read += size
			return listedItems(size), "next", nil
		}, listing.Add)
		testenv.Must(t, listing.End(err))
		if printed != total || !more {
			t.Errorf("%s: %d items are printed, and more is %t", output, printed, more)
		}
	}
}

func TestFailedListingIsNoValidJSON(t *testing.T) {
	outage := errors.New("outage")
	for n := range 2 {
		var out bytes.Buffer
		listing := NewListing(&out, OutputJSON, listedRow)
		_, err := EachInPages(0, 10, func(string, int) ([]listed, string, error) { return listedItems(n), "", outage }, listing.Add)
		err = listing.End(err)
		if !errors.Is(err, outage) || json.Valid(out.Bytes()) || strings.Count(out.String(), `"id"`) != n {
			t.Errorf("after %d items: %v, with the output %q", n, err, &out)
		}
	}
}
