// Package datafile describes the Parquet files of a table, as leaders report them and manifests list them.
package datafile

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
)

// discardTimeout is how long a silent store delays the report of a failure.
const discardTimeout = 5 * time.Second

// The field ids of the columns with which every table begins.
const (
	PartitionID = 1 // partition, a required int
	OffsetID    = 2 // offset, a required long
	TimestampID = 3 // timestamp, an optional timestamptz
	KeyID       = 4 // key, an optional binary
)

// The field ids of a position delete file, from Iceberg's specification.
const (
	DeletePathID     = 2147483546
	DeletePositionID = 2147483545
)

// File is a data file in the store.
type File struct {
	Key string `json:"key"`
	Partition
	Stats
	// DeletesFrom makes it a position delete file, whose rows all refer to the data file with that key.
	DeletesFrom string `json:"-"`
}

// MaxColumns is how many columns of a file have statistics.
const MaxColumns = 100

// Stats describes the content of a file.
type Stats struct {
	Size      int64    `json:"size"`
	Rows      int64    `json:"rows"`
	RowGroups []int64  `json:"row_groups"` // the position of each
	Columns   []Column `json:"columns"`    // the first MaxColumns primitive ones outside lists and maps
}

// Timestamps returns the range of the column timestamp. Null counts as the highest value.
func (s Stats) Timestamps() (first, last int64) {
	first, last = math.MaxInt64, math.MaxInt64
	for _, c := range s.Columns {
		if c.ID == TimestampID && c.Lower != nil {
			first = IntegerOf(c.Lower)
			if c.Nulls == 0 {
				last = IntegerOf(c.Upper)
			}
		}
	}
	return first, last
}

// IntegerOf decodes a bound of a boolean, an integer, a date or a timestamp.
func IntegerOf(bound []byte) (n int64) {
	for _, b := range slices.Backward(bound) {
		n = n<<8 | int64(b)
	}
	unused := 64 - 8*len(bound)
	return n << unused >> unused
}

// Column has the statistics by which readers skip files. Its bounds have Iceberg's binary form and at most 16
// bytes, and are nil if there are none.
type Column struct {
	ID    int32  `json:"id"`
	Nulls int64  `json:"nulls,omitempty"`
	NaNs  int64  `json:"nans,omitempty"`
	Lower []byte `json:"lower"`
	Upper []byte `json:"upper"`
}

// Target says where the files of one commit to a table go.
type Target struct {
	Directory string `json:"directory"`
	Version   int64  `json:"version"` // the only version of the table that may add them
	SchemaID  int32  `json:"schema_id"`
}

// NewKey returns a key that no other file has.
func (t Target) NewKey() string {
	return fmt.Sprintf("%s/data/o%d-s%d-%016x.parquet", t.Directory, t.Version, t.SchemaID, rand.Uint64())
}

// Discard deletes files that no swap has named or ever will. A sweep takes them only once their version exists, so
// attempts that keep failing would fill the store.
func Discard(ctx context.Context, b bucket.Bucket, files ...[]File) {
	var keys []string
	for _, f := range slices.Concat(files...) {
		keys = append(keys, f.Key)
	}
	if len(keys) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, discardTimeout)
	defer cancel()
	_ = b.Delete(ctx, keys) // the caller reports its own failure, and a sweep finds what is left
}
