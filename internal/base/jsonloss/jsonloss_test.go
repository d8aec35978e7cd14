package jsonloss

import (
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

type order struct {
	ID     int
	amount int
}

type base struct{ ID int }

type tree struct {
	Children []*tree
	Order    order
}

type message struct {
	ID        int
	sizeCache int32
}

func (*message) ProtoMessage() {}

type decodesItself struct{ Shape fmt.Stringer }

func (*decodesItself) UnmarshalJSON([]byte) error { return nil }

func TestAValueThatArrivesPasses(t *testing.T) {
	locked := &struct {
		mu   sync.Mutex
		once *sync.Once
		ID   int
	}{once: new(sync.Once), ID: 7}
	locked.mu.Lock()
	defer locked.mu.Unlock()
	for name, value := range map[string]any{
		"nil":                 nil,
		"a nil pointer":       (*order)(nil),
		"a zero hidden field": []order{{ID: 7}},
		"a nil interface": struct {
			ID int
			W  io.Writer
		}{ID: 7},
		"fields that are left out": struct {
			W      io.Writer `json:"-"`
			Order  order     `json:"-"`
			secret string    `json:"-"`
		}{W: os.Stderr, Order: order{amount: 1}, secret: "x"},
		"locks":                locked,
		"an embedded struct":   struct{ base }{base{ID: 7}},
		"a Protobuf message":   map[string]any{"m": &message{ID: 7, sizeCache: 2}},
		"own encodings":        []any{time.Now(), big.NewInt(7), netip.MustParseAddr("::1"), decodesItself{time.Second}},
		"maps, lists and any":  map[string]any{"a": []any{1, "b", nil, map[string]int{"c": 2}}},
		"a type within itself": tree{Children: []*tree{{Order: order{ID: 7}}, nil}},
		"bytes":                []byte(`{"id":7}`),
	} {
		if err := Check(value); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAValueThatCannotArriveNamesItsField(t *testing.T) {
	const hidden = "the field amount of jsonloss.order is unexported"
	lossy := order{ID: 7, amount: 1999}
	type notified struct{ N fmt.Stringer }
	type pointing struct{ *base }
	for _, test := range []struct {
		value any
		want  string
	}{
		{lossy, hidden},
		{&lossy, hidden},
		{[]order{{}, lossy}, hidden},
		{[2]order{1: lossy}, hidden},
		{map[string]any{"order": lossy}, hidden},
		{struct{ order }{lossy}, hidden},
		{tree{Children: []*tree{{Children: []*tree{{Order: lossy}}}}}, hidden},
		{struct {
			Order order `json:"-,"` //nolint:staticcheck // In encoding/json, this names the field "-".
		}{lossy}, hidden},
		{pointing{&base{ID: 7}}, "the field base of jsonloss.pointing is unexported"},
		{notified{time.Second}, "the field N of jsonloss.notified has the interface type fmt.Stringer"},
		{[]error{errors.New("x")}, "an element of []error has the interface type error"},
	} {
		err := Check(test.value)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "1999") {
			t.Errorf("%T: got %v, want %q and no value", test.value, err, test.want)
		}
	}
}
