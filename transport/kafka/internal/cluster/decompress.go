package cluster

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrDecodeBudget is the error of a partition whose first batch a Decompressor has left for the next fetch.
var ErrDecodeBudget = errors.New("the response has used up its memory")

var unlimited = kgo.DefaultDecompressor()

// Decompressor bounds the memory of one fetch response, which a broker limits only by its compressed size.
// It refuses further batches once it has written Limit bytes, and the client fetches those again.
type Decompressor struct {
	Limit int64
	used  atomic.Int64
}

var (
	_ kgo.Decompressor   = (*Decompressor)(nil)
	_ kgo.HookBrokerRead = (*Decompressor)(nil)
)

// Decompress implements kgo.Decompressor.
func (d *Decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.used.Load() >= d.Limit {
		return nil, ErrDecodeBudget
	}
	out, err := unlimited.Decompress(src, codec)
	d.used.Add(int64(len(out)))
	return out, err
}

// OnBrokerRead implements kgo.HookBrokerRead. It renews the budget for each fetch response.
func (d *Decompressor) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		d.used.Store(0)
	}
}
