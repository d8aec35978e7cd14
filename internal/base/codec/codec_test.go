package codec

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"testing"
)

func TestIntsAreStandardVarints(t *testing.T) {
	layout := func(c *Codec, n *int64) { Ints(c, n) }
	values := []int64{0, -1, 63, 64, -64, -65, math.MaxInt64, math.MinInt64}
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		values = append(values, int64(random.Uint64())>>random.IntN(64))
	}
	for _, n := range values {
		data := Encode(nil, &n, layout)
		var read int64
		err := Decode(string(data), &read, layout)
		if err != nil || read != n || !bytes.Equal(data, binary.AppendVarint([]byte(Header), n)) {
			t.Errorf("%d is written as %x and read as %d: %v", n, data, read, err)
		}
	}
}
