package console

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/log/batch"
)

const (
	exportTimeout = 10 * time.Minute
	maxExports    = 2
	// heldExportBytes of a file are held back, so that an early failure can still become an error page.
	heldExportBytes = 1 << 20
)

var errManyExports = newProblem(http.StatusTooManyRequests, errBusy.Title,
	fmt.Sprintf("This node is already busy with %d downloads or copies.", maxExports), errBusy.Hint)

// exportRecords sends all records that the parameters of browseRecords select, in the format jsonl or csv.
func exportRecords(r *request) error {
	extension := cmp.Or(r.arg("format"), "jsonl")
	format, known := exportFormats[extension]
	if !known {
		return badInput("The format must be jsonl or csv.")
	}
	if r.arg("from") == "live" || r.arg("cursor") != "" {
		return badInput("A download starts from newest, oldest, offset or time.")
	}
	select {
	case r.console.exports <- struct{}{}:
		defer func() { <-r.console.exports }()
	default:
		return errManyExports
	}
	t, err := r.readLinkedTopic()
	if err != nil {
		return err
	}
	s, err := r.planScan(t, r.isolation())
	if err != nil {
		return err
	}
	if err := r.probeRead(s, r.isolation()); err != nil {
		return err
	}
	return r.sendFile(t.Name+"."+extension, func(w io.Writer) error { return s.export(w, format, r.fetchNext) })
}

// fetchNext fetches the first records that a scan has yet to read in a partition.
func (r *request) fetchNext(p *partitionScan) (f admin.Fetched, err error) {
	for {
		keep := func(answer admin.Fetched, failure error) { f, err = answer, failure }
		r.fetchRecords([]wantedRecords{{p.partitionLayout, p.from, maxFetchBytes, keep}}, r.isolation())
		if r.ctx.Err() != nil || (err != errThrottled && err != errLoading) {
			return f, cmp.Or(r.ctx.Err(), err)
		}
		retry.Sleep(r.ctx, time.Second)
	}
}

// export writes the scan's records by partition and offset, so that it holds only one fetch at a time.
// Unlike a list, it fails if it cannot read a partition.
func (s *recordScan) export(w io.Writer, format exportFormat, fetch func(*partitionScan) (admin.Fetched, error)) error {
	failed := func(p *partitionScan, err error) error {
		if denied(err) {
			return cannotRead(p.topic, err)
		}
		return admin.ToRead.Cannot(fmt.Sprintf("download partition %d", p.Partition), err, "")
	}
	for _, p := range s.partitions {
		if p.err != nil {
			return failed(p, p.err)
		}
	}
	writeErr := format.begin(w, s.columns.chosen)
	for _, p := range s.partitions {
		for writeErr == nil && !p.exhausted() {
			f, err := fetch(p)
			if err != nil {
				return failed(p, err)
			}
			p.from, err = f.WalkOutcomes(p.from, p.to, s.aborted, func(stored *batch.Record, o admin.Outcome) bool {
				if row := s.exported(p, stored, o); row != nil {
					writeErr = format.write(w, row, s.columns.chosen)
				}
				return writeErr == nil
			})
			if err != nil {
				return failed(p, err)
			}
		}
	}
	return writeErr
}

// sendFile answers with what write writes. If that fails after a part was sent, sendFile breaks the
// connection, so that the browser reports a failed download and does not keep a short file.
func (r *request) sendFile(name string, write func(io.Writer) error) error {
	file := &attachment{w: r.w, name: name}
	held := bufio.NewWriterSize(file, heldExportBytes)
	err := cmp.Or(write(held), r.ctx.Err()) // records are not decoded once the context has ended
	if err == nil {
		file.begin() // even if it is empty
		err = held.Flush()
	}
	if err != nil && file.begun {
		r.console.Logger.Warn("a download from the console has failed", "file", name, "error", err)
		panic(http.ErrAbortHandler)
	}
	return err
}

// attachment turns a response into a file at its first write.
type attachment struct {
	w     http.ResponseWriter
	name  string
	begun bool
}

func (a *attachment) begin() {
	a.begun = true
	a.w.Header().Set("Content-Type", "application/octet-stream")
	a.w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", a.name))
}

func (a *attachment) Write(b []byte) (int, error) {
	a.begin()
	return a.w.Write(b)
}
