package sim

import (
	"hash/crc32"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// RunOnEitherStore is Run for the tests of a feature that has both scripts and tables. The name of the
// test picks the store, so a package covers both at the cost of one. The full tier runs it on each.
func RunOnEitherStore(t *testing.T, test func(*testing.T, *World)) {
	t.Helper()
	stores := []func() *Store{NewStore, NewTableStore}
	if !testenv.IsFull() {
		picked := crc32.ChecksumIEEE([]byte(t.Name())) % 2
		stores = stores[picked : picked+1]
	}
	for _, newStore := range stores {
		Run(t, func(t *testing.T, w *World) {
			w.State = newStore()
			t.Log("the state store has tables:", w.State.Tables() != nil)
			test(t, w)
		})
	}
}
