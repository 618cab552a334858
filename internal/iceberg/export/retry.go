package export

import (
	"context"
	"errors"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

// Retry converts the records in files of a side table again. The response has either a Proposal, or files with all
// those records. r needs no partitions.
func (e *Exporter) Retry(ctx context.Context, r Request, rejected []table.Listed) (resp Response, err error) {
	if !e.memory.Acquire(ctx, e.o.jobBytes()) {
		return resp, ctx.Err()
	}
	defer e.memory.Release(e.o.jobBytes())
	j := e.newJob(r)
	defer j.files.close()
	for i := 0; i < len(rejected) && err == nil; i++ {
		err = j.retryFile(ctx, rejected[i].File)
	}
	if err == nil && !j.needsColumns {
		err = j.files.finish(ctx)
	}
	if err != nil || j.needsColumns {
		j.files.discard(ctx)
		return Response{Proposal: new(j.converter.Proposal())}, err
	}
	return Response{
		Main: j.files.main.stored, Side: j.files.side.stored, Keys: j.converter.SeenKeys(), Misfits: j.converter.Misfits(),
	}, nil
}

func (j *job) retryFile(ctx context.Context, f datafile.File) error {
	store := table.Store{Bucket: j.files.bucket}
	return store.ReadRows(ctx, f, j.files.side.schema, func(_ int, values []typed.Value) (err error) {
		row := columns.Row{Values: values, Rejected: true}
		var whole bool
		if j.record, whole = columns.RecordOf(values); whole {
			row, err = j.converter.Convert(ctx, &j.record)
		}
		if errors.Is(err, columns.ErrNeedsColumns) {
			j.needsColumns, err = true, nil // the other records may need further ones
		}
		if err != nil || j.needsColumns {
			return err
		}
		j.files.add(ctx, row)
		if !j.files.full {
			return nil
		}
		j.files.full = false // a retry cannot stop within a file
		return j.files.finish(ctx)
	})
}
