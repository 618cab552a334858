package cluster

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/vfs"
)

func TestCompressedRecordsAreLimitedByTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), nil)
		n.topic(t, "t", 1, "max.decompressed.message.bytes", "1000")
		const overhead = 7 // attributes, deltas, lengths and the header count
		for _, c := range []struct {
			codec kgo.CompressionCodec
			size  int
			want  error
		}{
			{kgo.GzipCompression(), 1000, nil},
			{kgo.GzipCompression(), 1001, kerr.InvalidRecord},
			{kgo.Lz4Compression(), 200_000, kerr.InvalidRecord},
			{kgo.NoCompression(), 200_000, nil},
		} {
			record := &kgo.Record{Topic: "t", Value: make([]byte, c.size-overhead)}
			err := n.client(t, kgo.ProducerBatchCompression(c.codec)).ProduceSync(t.Context(), record).FirstErr()
			if !errors.Is(err, c.want) {
				t.Errorf("%d bytes with %v: got %v, want %v", c.size, c.codec, err, c.want)
			}
		}
	})
}
