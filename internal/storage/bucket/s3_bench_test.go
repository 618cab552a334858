package bucket_test

import (
	"net/http"
	"syscall"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
)

// BenchmarkPut uploads to a store in this process that discards the bytes. The difference between its two
// cases is what Content-MD5 costs.
func BenchmarkPut(b *testing.B) {
	data := make([]byte, 64<<20)
	for i := range data {
		data[i] = byte(i)
	}
	for _, checksum := range []string{"CRC32C", "MD5"} {
		b.Run(checksum, func(b *testing.B) {
			s, err := bucket.Open(mock(b, func(w http.ResponseWriter, r *http.Request) {
				if checksum == "MD5" && r.Header.Get("Content-Md5") == "" {
					refuse(w, r, http.StatusNotImplemented, "NotImplemented", "")
					return
				}
				store(w, r)
			}))
			must(b, err)
			must(b, bucket.PutBytes(b.Context(), s, "key", data[:1])) // finds the checksum that the store takes
			b.SetBytes(int64(len(data)))
			before := cpuTime(b)
			for b.Loop() {
				must(b, bucket.PutBytes(b.Context(), s, "key", data))
			}
			b.ReportMetric((cpuTime(b)-before).Seconds()/(float64(b.N*len(data))/1e9), "CPU-s/GB")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
