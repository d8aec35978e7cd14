package producer

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOnlySmallBatchesStayUncompressed(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(Compression())
	testenv.Must(t, err)
	defer client.Close()
	compressor := client.OptValue(kgo.WithCompressor).(kgo.Compressor)
	for size, want := range map[int]kgo.CompressionCodecType{minCompressedBytes - 1: kgo.CodecNone, minCompressedBytes: kgo.CodecSnappy} {
		batch := bytes.Repeat([]byte("a"), size)
		sent, codec := compressor.Compress(new(bytes.Buffer), batch)
		read, err := kgo.DefaultDecompressor().Decompress(sent, codec)
		testenv.Must(t, err)
		if codec != want || !bytes.Equal(read, batch) {
			t.Errorf("%d bytes: got codec %d and %d bytes back, want codec %d", size, codec, len(read), want)
		}
	}
}
