package main

import (
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOnlyTheUnpaidOrderCloses(t *testing.T) {
	testenv.Full(t) // the timeout must be long enough to pay in on a loaded machine
	var out strings.Builder
	if err := run(t.Context(), "", 10*time.Second, &out); err != nil {
		t.Fatal(err)
	}
	const want = `order 1 placed, payment due in 10s
order 1 paid
order 2 placed, payment due in 10s
order 2 closed
job close-order-1: discarded, attempts: 0
job close-order-2: complete, attempts: 1
`
	if out.String() != want {
		t.Errorf("output:\n%s\nwant:\n%s", &out, want)
	}
}
