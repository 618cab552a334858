package groupadmin

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// zeroBatch returns a compressed batch of one record whose value is size zeros.
func zeroBatch(t *testing.T, offset int64, size int) []byte {
	t.Helper()
	record := kmsg.Record{Value: make([]byte, size)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	compressor, err := kgo.DefaultCompressor(kgo.ZstdCompression())
	if err != nil {
		t.Fatal(err)
	}
	compressed, codec := compressor.Compress(new(bytes.Buffer), record.AppendTo(nil))
	b := (&kmsg.RecordBatch{
		FirstOffset: offset, Magic: 2, Attributes: int16(codec), ProducerID: -1, NumRecords: 1, Records: compressed,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func TestAFetchDecompressesABoundedNumberOfBytes(t *testing.T) {
	for _, c := range []struct{ size, want int }{
		{1000, 4},
		{fetchDecompressBytes/2 - 1000, 2},
		{fetchDecompressBytes + 1, 1}, // the reader still advances
	} {
		fetched := kmsg.FetchResponseTopicPartition{HighWatermark: 4}
		for offset := range int64(4) {
			fetched.RecordBatches = append(fetched.RecordBatches, zeroBatch(t, offset, c.size)...)
		}
		var got fetchedRange
		if err := got.decode(&fetched); err != nil || len(got.records) != c.want || got.next != int64(c.want) {
			t.Errorf("values of %d bytes: %d records up to offset %d, error %v; want %d",
				c.size, len(got.records), got.next, err, c.want)
		}
	}
}
