package admin

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FarTimestamps makes a client keep the timestamps after the year 2262, such as microseconds sent as
// milliseconds. franz-go converts them to nanoseconds, which overflow into an arbitrary year.
func FarTimestamps() kgo.Opt { return kgo.WithHooks(farTimestamps{}) }

type farTimestamps struct{}

// OnFetchRecordBuffered undoes the multiplication by 10^6 = 2^6 * 15625, which keeps the lower 58 bits.
func (farTimestamps) OnFetchRecordBuffered(r *kgo.Record) {
	const inverse = 76480200929599801 // inverse * 15625 = 1 (mod 2^58)
	if overflowed := r.Timestamp.Nanosecond()%1e6 != 0; overflowed {
		ms := (uint64(r.Timestamp.UnixNano()) >> 6) * inverse % (1 << 58)
		r.Timestamp = time.UnixMilli(int64(ms))
	}
}
