package table

import (
	"context"
	"math"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/registry/typed"
)

// maxExpiredFiles bounds one call of Expire, which also begins no rewrite after it has read twice Policy.FileBytes.
const maxExpiredFiles = 4096

// Expiry has times of the column timestamp, in microseconds. Due ≤ Before.
type Expiry struct {
	Before int64 // rows before it have expired
	Due    int64 // a file with a row before it is rewritten, if it also has rows that stay
}

// Expire returns a change for the given version that removes expired rows, and the oldest timestamp that the table
// has after it. If that is before e.Due, work is left. The change can be committed even if there is an error.
func (t *Table) Expire(ctx context.Context, version int64, e Expiry, p Policy) (o Overwrite, oldest int64, err error) {
	oldest = math.MaxInt64
	var mixed []Listed
	var mixedBytes int64
	err = t.EachFile(ctx, func(f Listed) {
		first, last := f.Timestamps()
		switch {
		case last < e.Before && len(o.Removed) < maxExpiredFiles:
			o.Removed = append(o.Removed, f)
		case first < e.Due && last >= e.Before && len(mixed) < maxReads && mixedBytes/2 <= p.FileBytes:
			mixed, mixedBytes = append(mixed, f), mixedBytes+f.Size
		default:
			oldest = min(oldest, first)
		}
	})
	for _, f := range mixed {
		kept, failure := t.withoutRowsBefore(ctx, f.File, e.Before, version)
		if failure != nil {
			return o, oldest, failure
		}
		first, _ := kept.Timestamps()
		o.Removed, o.Added, oldest = append(o.Removed, f), append(o.Added, kept), min(oldest, first)
	}
	return o, oldest, err
}

func (t *Table) withoutRowsBefore(ctx context.Context, f datafile.File, before, version int64) (datafile.File, error) {
	w := parquet.NewWriter(t.schema)
	defer w.Close()
	at := slices.IndexFunc(t.schema.Fields, func(f typed.Field) bool { return f.ID == datafile.TimestampID })
	err := t.store.ReadRows(ctx, f, t.schema, func(_ int, row []typed.Value) error {
		if !row[at].Valid || row[at].Int >= before {
			w.Append(row)
		}
		return nil
	})
	if err != nil {
		return datafile.File{}, err
	}
	return t.store.Upload(ctx, w, t.Target(version), f.Partition)
}
