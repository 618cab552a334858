package log

import (
	"fmt"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// All records of a batch share its append time, so the first record of the first such batch is the
// one with the largest timestamp, as in Kafka.
func TestMaxTimestampUnderLogAppendTimeIsTheFirstOffsetOfItsBatch(t *testing.T) {
	for _, codec := range []batch.Codec{batch.None, batch.Gzip, batch.Snappy, batch.LZ4, batch.Zstd} {
		for _, segmentBytes := range []int64{1 << 20, 170} { // one segment, and one for each batch
			t.Run(fmt.Sprint(codec, "/", segmentBytes), func(t *testing.T) {
				disk, c := vfs.NewMem(), DefaultConfig()
				c.SegmentBytes = segmentBytes
				s := openStore(t, disk)
				l := openLog(t, s, c, NopObserver{})
				for _, appendTime := range []int64{400, 500, 500, 450} {
					b, err := batch.Recompress(records(1, "a", "b", "c"), codec, 1, 1<<20)
					if err != nil {
						t.Fatal(err)
					}
					batch.Place(b, l.LogEndOffset(), 2)
					batch.StampLogAppendTime(b, appendTime)
					if err := l.Append(b, AppendOptions{Origin: Replica}, &AppendInfo{}); err != nil {
						t.Fatal(err)
					}
				}
				check := func(when string) {
					want := TimestampOffset{Timestamp: 500, Offset: 3, LeaderEpoch: 2}
					if got, ok, err := l.MaxTimestamp(12); !ok || err != nil || got != want {
						t.Errorf("%s, the largest timestamp is %+v, %v, %v; want %+v", when, got, ok, err, want)
					}
					if got, ok, err := l.OffsetForTimestamp(451, 12); !ok || err != nil || got != want {
						t.Errorf("%s, a search by time finds %+v, %v, %v; want %+v", when, got, ok, err, want)
					}
				}
				check("after the appends")
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				l = openLog(t, openStore(t, disk), c, NopObserver{})
				check("after a restart")
			})
		}
	}
}
