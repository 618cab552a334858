package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// StorageFlush is the result of FlushStorage, and the JSON output of `ottla storage flush`.
type StorageFlush struct {
	Partitions     []FlushedPartition `json:"partitions"`
	Tables         []FlushedTable     `json:"tables"`
	JournalFlushed bool               `json:"journal_flushed"`
	// BackupMoment is the moment of the backup that has all that was flushed. It is zero without one.
	BackupMoment time.Time `json:"backup_moment,omitzero"`
	// Untiered lists the topics whose records a restore would lack. It is empty if a topic was named.
	Untiered []string `json:"untiered_topics"`
	Warnings []string `json:"warnings"`
	Problems []string `json:"problems"` // one for each cause; empty if everything is in the store
}

// FlushedPartition is the outcome for one partition. An offset of -1 is not known.
type FlushedPartition struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	TieredEnd     int64  `json:"tiered_end"`
	HighWatermark int64  `json:"high_watermark"` // when the flush began
	Problem       string `json:"problem,omitempty"`
}

const flushOperation = "flush to the object store"

// FlushStorage uploads a tiered topic, or all if topic is empty, up to the high watermarks at its start. It
// then commits the Iceberg tables, and uploads the journal, which points to both. At last it reads the store
// as a restore would. It repeats across leader changes until ctx ends, which is among the problems.
func FlushStorage(ctx context.Context, cl *kgo.Client, topic string) (*StorageFlush, error) {
	r := &rounds{cl: cl, request: status.Request{Op: status.Flush, Topic: topic}, operation: flushOperation}
	flushed := map[protocol.TopicPartition]FlushedPartition{}
	r.absorb = func(_ status.Request, resp status.Response) {
		for _, f := range resp.Flushed {
			tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
			if !r.pending(tp) {
				continue
			}
			if earlier, ok := flushed[tp]; ok && earlier.HighWatermark >= 0 {
				f.HighWatermark = earlier.HighWatermark // or steady traffic would keep the goal out of reach
			}
			flushed[tp] = FlushedPartition{TieredEnd: f.TieredEnd, HighWatermark: f.HighWatermark}
			r.report(tp, flushOutcome(f))
		}
	}
	if err := r.run(ctx); err != nil {
		return nil, err
	}
	committed, err := flushTables(ctx, cl, r.layout, topic)
	if err != nil {
		return nil, err
	}
	tables, tableProblems := committed.results()
	journalProblems, err := flushJournal(ctx, r)
	if err != nil {
		return nil, err
	}
	var repairs, damage []string
	if len(journalProblems) == 0 {
		repairs, damage = verifyJournal(ctx, cl, r.layout.live, true)
	}
	result := &StorageFlush{
		Partitions: []FlushedPartition{}, Tables: tables, JournalFlushed: len(journalProblems) == 0,
		Untiered: append([]string{}, r.layout.untiered...), Warnings: append(r.layout.downWarnings(), repairs...),
		Problems: append(append(r.problems(), tableProblems...), append(journalProblems, damage...)...),
	}
	for _, tp := range r.partitions() {
		p, ok := flushed[tp]
		if !ok {
			p = FlushedPartition{TieredEnd: -1, HighWatermark: -1}
		}
		p.Topic, p.Partition, p.Problem = tp.Topic, tp.Partition, r.outcomes[tp].problem
		result.Partitions = append(result.Partitions, p)
	}
	if result.BackupMoment, err = flushBackup(ctx, cl, r.layout.live); err != nil {
		result.Problems = append(result.Problems, "the backup has no new moment: "+health.WithoutObjectKeys(err.Error()))
	} else if !result.BackupMoment.IsZero() {
		result.Untiered = []string{}
	}
	if n := len(result.Untiered); n > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("a restore would have no records of %s without tiering: %s",
			admin.Quantity(n, "topic"), admin.Abbreviate(result.Untiered)))
	}
	return result, nil
}

func flushOutcome(f status.Flushed) partitionOutcome {
	switch {
	case f.Error == "" && f.TieredEnd >= f.HighWatermark:
		return partitionOutcome{}
	case f.Error == "":
		return partitionOutcome{retry: true, problem: "an open transaction holds back the records from the tiered end " +
			`on; flush again when it has ended; "ottla txn list" shows it`}
	case f.Wait == status.WaitCopyDisabled:
		return partitionOutcome{problem: "remote.log.copy.disable=true holds back the records from the tiered end on"}
	case slices.Contains([]string{
		status.WaitStore, status.WaitLog, status.WaitMissing, status.WaitDiverged, status.WaitDamaged,
	}, f.Wait):
		return partitionOutcome{problem: f.Wait + ": " + f.Error} // the leader has retried already
	case f.TimedOut && f.Wait != status.WaitCatalog:
		return partitionOutcome{retry: true, working: true, problem: "not finished in time: " + cmp.Or(f.Wait, "uploading")}
	}
	return partitionOutcome{retry: true, problem: f.Error}
}

// flushJournal has all brokers upload their journals. That covers every internal partition only if each
// has kept one leader meanwhile.
func flushJournal(ctx context.Context, r *rounds) (problems []string, err error) {
	problems = []string{"the journal was not flushed in time, so a restore may lack the latest uploads and commits"}
	var retries patience
	for ctx.Err() == nil {
		before := r.layout
		answers := AskBrokers(ctx, r.cl, before.live, status.Request{Op: status.FlushJournal})
		if err := denial(r.operation, answers); err != nil {
			return nil, err
		}
		after, err := readStorageLayout(ctx, r.cl, r.request.Topic)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return []string{"the journal may be incomplete: " + err.Error()}, nil
		}
		r.layout, problems = after, journalProblems(answers, before, after)
		hopeless := slices.ContainsFunc(answers, func(a storageAnswer) bool { return errors.Is(a.err, ErrNoTiering) })
		if len(problems) == 0 || hopeless || !retries.wait(ctx) {
			break
		}
	}
	return problems, nil
}

func journalProblems(answers []storageAnswer, before, after *storageLayout) []string {
	var nodes admin.Causes[int32]
	for _, a := range answers {
		if a.err != nil {
			nodes.Add("cannot flush the journal: "+health.WithoutObjectKeys(a.err.Error()), a.node)
		}
	}
	var partitions admin.Causes[string]
	for _, tp := range slices.SortedFunc(maps.Keys(after.internal), admin.ComparePartitions) {
		switch l := after.internal[tp]; {
		case l.node < 0:
			partitions.Add("not in the journal: "+leaderProblem(l.node, nil), tp.String())
		case l != before.internal[tp] || !slices.Contains(before.live, l.node):
			partitions.Add("the leader changed while the journal was flushed; flush again", tp.String())
		}
	}
	return append(nodes.Lines(admin.NodeList), partitions.Lines(admin.Abbreviate)...)
}
