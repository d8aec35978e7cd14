package producer

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
)

// minCompressedBytes is about three small jobs. A broker decompresses each batch to check it, which for a single job
// takes longer than the saved bytes are worth.
const minCompressedBytes = 1 << 10

// Compression returns the option that compresses batches with snappy, except small ones.
func Compression() kgo.Opt {
	snappy, _ := kgo.DefaultCompressor(kgo.SnappyCompression()) // Only an unknown codec is an error.
	return kgo.WithCompressor(unlessSmall{snappy})
}

type unlessSmall struct{ kgo.Compressor }

// Compress implements kgo.Compressor.
func (c unlessSmall) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if len(src) < minCompressedBytes {
		return src, kgo.CodecNone
	}
	return c.Compressor.Compress(dst, src, flags...)
}
