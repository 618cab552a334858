package rewrite

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Options are what a job works with.
type Options struct {
	Bucket    bucket.Bucket
	Partition protocol.TopicIDPartition
	// Compaction keeps one block and its result in a directory of its own under ScratchDir.
	FS         vfs.FS
	ScratchDir string
	// NextID returns the ID for a new object. Run commits each object before it asks again.
	NextID func() object.ID
	// Commit replaces the consecutive objects old, and raises the cleaned offset. old and new are empty
	// if compaction has only the offset to raise. Run stops at its first error.
	Commit func(old []object.ID, new []object.Range, cleaned protocol.Offset) error
	// MapBytes bounds the key map of a compaction, which takes 27 to 40 bytes a key. 0 means 128 MiB.
	MapBytes int64
}

// Run carries out a plan of Due. It blocks only in the bucket and in Commit. What it has committed stays
// if it fails, and an object that it has uploaded but not committed is an orphan. If the key map fills up,
// Run compacts as far as the map reaches, and leaves the rest to a later plan.
func Run(ctx context.Context, p Plan, o Options) error {
	if len(p.Ranges) == 0 {
		return nil
	}
	j := job{Plan: p, Options: o}
	work, name := j.merge, "merge"
	if p.Compact {
		work, name = j.compact, "compact"
	}
	if err := work(ctx); err != nil {
		return fmt.Errorf("%s the objects from offset %d up to %d: %w",
			name, p.Ranges[0].Base, p.Ranges[len(p.Ranges)-1].Next, err)
	}
	return nil
}

type job struct {
	Plan
	Options
	block []byte // reused for each download
}

func (j *job) readFooter(ctx context.Context, r object.Range) (*object.Footer, error) {
	return object.ReadFooter(ctx, j.Bucket, j.Partition, r)
}

// readBlock returns bytes that are valid until its next call.
func (j *job) readBlock(ctx context.Context, f *object.Footer, i int) (data []byte, err error) {
	j.block, err = f.ReadBlock(ctx, j.Bucket, i, j.block)
	return j.block, err
}

// merge copies the batches of all objects into one, which takes the last one's epochs and producers.
func (j *job) merge(ctx context.Context) error {
	w := object.NewReplacement(j.Partition, j.Ranges[0].Base)
	defer w.Close()
	var merged object.Footer
	var newestMs, lateMs int64
	hasArrival := false
	for _, r := range j.Ranges {
		f, err := j.readFooter(ctx, r)
		if err != nil {
			return err
		}
		for i := range f.Blocks {
			data, err := j.readBlock(ctx, f, i)
			if err != nil {
				return err
			}
			if err := w.Append(data); err != nil {
				return err
			}
		}
		aborted, uploadedMs := j.joinAborted(merged.Aborted, f), max(merged.UploadedMs, r.UploadedMs)
		merged = *f
		merged.Aborted, merged.UploadedMs, merged.TombstonesDueMs = aborted, uploadedMs, 0
		newestMs, hasArrival = max(newestMs, r.NewestMs()), hasArrival || r.ArrivedMs != 0
		lateMs = max(lateMs, r.LateMs)
	}
	if hasArrival {
		merged.ArrivedMs, merged.LateMs = newestMs, lateMs
	}
	return j.replace(ctx, j.Ranges, w, merged, j.cleaned)
}

// joinAborted adds the aborted transactions of f to those of the objects before it. If a transaction
// reaches into f, only f knows where its marker is: the first one may have been lost and written again.
// If f does not list it, compaction may have removed that marker, and before it the records.
func (j *job) joinAborted(earlier []segment.Aborted, f *object.Footer) []segment.Aborted {
	earlier = slices.DeleteFunc(earlier, func(a segment.Aborted) bool {
		same := func(b segment.Aborted) bool { return b.ProducerID == a.ProducerID && b.First == a.First }
		return a.Last >= f.Base && (f.Base <= j.cleaned || slices.ContainsFunc(f.Aborted, same))
	})
	return append(earlier, f.Aborted...)
}

// replace uploads w with the footer f, and commits it in place of old.
func (j *job) replace(
	ctx context.Context, old []object.Range, w *object.Writer, f object.Footer, cleaned protocol.Offset,
) error {
	f.ID = j.NextID()
	finished, err := w.FinishReplacement(f)
	if err != nil {
		return err
	}
	if err := w.Put(ctx, j.Bucket); err != nil {
		return err
	}
	ids := make([]object.ID, len(old))
	for i := range old {
		ids[i] = old[i].ID
	}
	return j.Commit(ids, []object.Range{finished.Range}, cleaned)
}
