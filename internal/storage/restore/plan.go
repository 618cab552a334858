package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/group"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/group/txn"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/log/timeline"
	"ottla/protocol"
	"ottla/protocol/config"
)

// plan is one reading of the journal, or of a moment of the backup.
type plan struct {
	o        Options
	target   *target // nil: nothing is written
	view     *journal.View
	backup   *backup // nil if the journal is restored
	metadata *journal.Metadata
	image    *image.Image
	now      time.Time

	lastBrokers []config.Values // their settings according to the journal

	offsets  map[protocol.TopicIDPartition]*offsets.Store
	shares   map[protocol.TopicIDPartition]*state.Replay
	catalogs map[protocol.TopicIDPartition]*catalog.Replay

	partitions map[protocol.TopicIDPartition]Partition
	groups     map[string]bool
	incomplete bool // the catalog may lack objects that are the only copy of records
	report     *Report

	entries    map[protocol.TopicIDPartition]catalog.Entry // that the new cluster uses
	objects    map[protocol.TopicIDPartition][]bucket.Info // the range objects that relist has found
	safeguards safeguards
	inspection inspection

	bytesRead int64 // of the moment
}

// readPlan reads the journal for the cluster of the given generation, and writes its logs to t, if any.
func readPlan(ctx context.Context, o Options, generation prefix.Generation, t *target) (*plan, error) {
	p := newPlan(o, generation, t)
	return p, p.read(ctx)
}

func newPlan(o Options, generation prefix.Generation, t *target) *plan {
	return &plan{
		o: o, target: t, now: time.Now(), groups: map[string]bool{},
		offsets:    map[protocol.TopicIDPartition]*offsets.Store{},
		shares:     map[protocol.TopicIDPartition]*state.Replay{},
		catalogs:   map[protocol.TopicIDPartition]*catalog.Replay{},
		partitions: map[protocol.TopicIDPartition]Partition{},
		entries:    map[protocol.TopicIDPartition]catalog.Entry{},
		report: &Report{Drill: o.Drill, Node: o.NodeID, Generation: generation, Partitions: []Partition{}, Moved: []Move{},
			Objections: []Objection{}, Warnings: []string{},
			InheritedConfigs: map[string]string{}, RequiredSettings: map[string]string{}},
	}
}

func (p *plan) read(ctx context.Context) error {
	if err := p.readMetadata(ctx); err != nil {
		return err
	}
	steps := []func(context.Context) error{p.checkStore, p.warnOfFork, p.unseal, p.cancelSwaps, p.dropUnfinished}
	if p.backup == nil {
		steps = append(steps, p.replay, p.relist, p.placePartitions)
	} else {
		steps = append(steps, p.reviewMoment, p.reviewOmissions, p.fitTables, p.buildCatalog, p.placePartitions,
			p.countLaterOffsets)
	}
	for _, step := range append(steps, p.checkObjects, p.fitMerges, p.fitCommits, p.fitShares) {
		if err := cmp.Or(ctx.Err(), step(ctx)); err != nil {
			return err
		}
	}
	p.inheritSafeguards()
	if p.backup != nil {
		p.extendConfigs()
	}
	if p.o.Drill {
		p.planDrill()
	}
	p.summarize()
	return nil
}

func (p *plan) object(flag, format string, args ...any) {
	p.report.Objections = append(p.report.Objections, Objection{fmt.Sprintf(format, args...), flag})
}

func (p *plan) warn(format string, args ...any) {
	p.report.Warnings = append(p.report.Warnings, fmt.Sprintf(format, args...))
}

func (p *plan) readMetadata(ctx context.Context) error {
	if err := p.chooseSource(ctx); err != nil {
		return fmt.Errorf("%s: %w", p.o.URL, err)
	}
	p.image = p.metadata.Image
	if level := p.image.MetadataLevel(); level > record.MaxLevel {
		return fmt.Errorf("the metadata has level %d of %s: it was %w", level, record.Feature, journal.ErrNewer)
	}
	if p.last().Generation >= p.report.Generation {
		return fmt.Errorf("%s has metadata of generation %d, but no claim of that generation: it is an incomplete "+
			"copy of the store, or another restore is under way", p.o.URL, p.last().Generation)
	}
	return p.checkEpochs()
}

// last returns the latest metadata that the store has.
func (p *plan) last() *journal.Metadata {
	if p.backup != nil {
		return p.backup.last
	}
	return p.metadata
}

// checkStore makes sure that the restored broker will be allowed to register.
func (p *plan) checkStore(ctx context.Context) error {
	id, err := prefix.ReadID(ctx, p.o.Bucket)
	switch want := p.image.StorageID(); {
	case err != nil && !errors.Is(err, bucket.ErrNotFound):
		return err
	case want == "":
	case err != nil:
		p.incomplete = true
		p.object(damageFlag, "%s has lost its key id/: an expiry rule has deleted its oldest objects, or it is an "+
			"incomplete copy", p.o.URL)
	case id.String() != want:
		return fmt.Errorf("%s has the id %s, and its journal is that of the store %s: two stores were copied into one",
			p.o.URL, id, want)
	}
	return nil
}

// unseal adds the secret records. ACLs are not among them, so a cluster without them admits fewer users.
func (p *plan) unseal(context.Context) (err error) {
	const what = "SCRAM credentials, access keys, delegation tokens, mirror logins and password configs"
	switch m := p.metadata; {
	case m.Secrets == 0:
	case !m.Sealed():
		p.warn("the store lacks the %s (%d), because the cluster had no secret to encrypt them with: create them "+
			"again", what, m.Secrets)
	case p.o.Secret == "":
		p.object(secretFlag, "the %s (%d) are encrypted: pass the old cluster's secret, which is the file "+
			"cluster.secret of any of its nodes, with --secret-file or OTTLA_SECRET. Without it they are lost, and "+
			"the ACLs stay", what, m.Secrets)
	default:
		if p.image, err = m.Unseal(p.o.Secret); err != nil {
			return fmt.Errorf("cannot decrypt the %s: %w", what, err)
		}
	}
	return nil
}

// replay reads the internal partitions. The catalog is written later, as a snapshot; the others are
// copied as they are, and their open transactions are aborted.
func (p *plan) replay(ctx context.Context) error {
	names := map[protocol.TopicIDPartition]string{}
	for t := range p.image.Topics() {
		uncopied := 0
		for n := 0; journal.Copies(p.image, t.Name) && n < len(t.Partitions); n++ {
			id := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}
			if p.view.NeverCopied(p.metadata, id) {
				uncopied++
				continue
			}
			names[id] = fmt.Sprintf("%s-%d", t.Name, n)
			p.follow(t.Name, id)
		}
		if uncopied > 0 {
			p.incomplete = p.incomplete || t.Name == catalog.Topic
			p.warn("%d of the %d partitions of %s come back empty, because the cluster was lost before it had first "+
				"journaled them", uncopied, len(t.Partitions), t.Name)
		}
	}
	tails := map[protocol.TopicIDPartition]*tail{}
	err := p.view.Replay(ctx, names, func(id protocol.TopicIDPartition, h *batch.Header, b []byte) (err error) {
		if p.catalogs[id] != nil {
			err = p.catalogs[id].ApplyBatch(b)
		} else {
			if tails[id] == nil {
				name := protocol.TopicPartition{Topic: p.image.TopicByID(id.ID).Name, Partition: id.Partition}
				tails[id] = &tail{plan: p, id: id, name: name, start: h.BaseOffset, end: h.BaseOffset}
			}
			err = tails[id].extend(ctx, b, nil)
		}
		if err != nil {
			return fmt.Errorf("rebuild %s: %w", names[id], err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return p.finishTails(slices.Collect(maps.Values(tails)))
}

// follow prepares observe for an internal partition.
func (p *plan) follow(topic string, id protocol.TopicIDPartition) {
	switch {
	case topic == catalog.Topic:
		p.catalogs[id] = catalog.NewReplay()
	case p.inspection != noInspection: // one broker has no memory for the groups of all
	case topic == group.Topic:
		p.offsets[id] = offsets.New(timeline.New())
	case topic == state.Topic:
		p.shares[id] = state.NewReplay()
	}
}

// observe applies a batch to the state of its partition, if the plan follows that.
func (p *plan) observe(id protocol.TopicIDPartition, h *batch.Header, b []byte) error {
	switch {
	case p.offsets[id] != nil:
		return group.ReplayOffsets(p.offsets[id], h, b, nil)
	case p.shares[id] != nil:
		return runtime.EachRecord(b, p.shares[id].Apply)
	}
	return nil
}

// inOrder returns the partitions of one internal topic in ascending order.
func inOrder[V any](m map[protocol.TopicIDPartition]V) []protocol.TopicIDPartition {
	return slices.SortedFunc(maps.Keys(m), func(a, b protocol.TopicIDPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
}

// append adds records to an internal partition.
func (p *plan) append(id protocol.TopicIDPartition, records []runtime.Record) error {
	if p.target == nil {
		return nil
	}
	return p.target.appendRecords(p.image, id, p.restoreEpoch(id), records, p.now)
}

// readCatalog returns the entries of all shards.
func (p *plan) readCatalog() (map[protocol.TopicIDPartition]catalog.Entry, error) {
	all := map[protocol.TopicIDPartition]catalog.Entry{}
	for _, id := range inOrder(p.catalogs) {
		entries, err := p.catalogs[id].Entries()
		if err != nil {
			p.object(damageFlag, "%s-%d is incomplete, so the topics that it lists would come back empty: %v",
				catalog.Topic, id.Partition, err)
			p.incomplete = true
			continue
		}
		for partition := range entries {
			// The metadata may be too old to know the topic, or that it is tiered.
			t := p.image.TopicByID(partition.ID)
			isDamaged := p.backup == nil && len(p.view.Problems) > 0
			if isDamaged && (t == nil || !config.Tiered(p.image.Config(config.Topic, t.Name))) {
				p.catalogs[id].Forget(partition)
			}
		}
		maps.Copy(all, entries)
		if err := p.append(id, p.catalogs[id].Records()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// placePartitions decides where the partitions of the users' topics begin and end.
func (p *plan) placePartitions(ctx context.Context) error {
	entries, err := p.readCatalog()
	if err != nil {
		return err
	}
	rebuild := p.rebuildTails
	if p.backup != nil {
		rebuild = p.download
	}
	tails, err := rebuild(ctx, entries)
	if err != nil {
		return err
	}
	for t := range p.image.Topics() {
		if p.image.IsInternal(t.Name) {
			continue
		}
		p.report.Topics++
		tiered := config.Tiered(p.image.Config(config.Topic, t.Name))
		m := p.image.MirroredTopic(t.ID)
		for n := range int32(len(t.Partitions)) {
			id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
			last, known := p.position(id)
			e := entries[id]
			if e.Activation < p.image.TieringActivations(t.Name) {
				e.Ranges = nil // tiering was off since, so the first leader's claim drops them
			}
			p.entries[id] = e
			part, logStart := place(tiered, e, last)
			if tail := tails[id]; tail != nil { // its log is written
				part.Start, part.End, part.LostFrom, logStart = tail.start, tail.end, tail.end, 0
				part.LostTo = last.HighWatermark
			}
			if p.backup == nil && part.Start == part.End && m.Mirrored() && !m.Forced && m.Stopped[n] == "" {
				// At its old end, the copy would seem complete without its records.
				if logStart = 0; tiered && e.Activation >= p.image.TieringActivations(t.Name) {
					logStart = e.End
				}
				part.Start, part.End = logStart, logStart
			}
			if part.Start < part.End && part.End < e.InitialEnd {
				p.warn("%s-%d was compacted before it was tiered, and its first upload had not finished: a key whose "+
					"latest record is lost may have no value at all", t.Name, n)
			}
			if part.Topic, part.Partition = t.Name, n; known {
				part.AsOf = &last.At
			}
			p.partitions[id], p.report.Partitions = part, append(p.report.Partitions, part)
			if logStart > 0 && logStart < part.End {
				if err := p.startWithinObjects(ctx, id, part); err != nil {
					return err
				}
			} else if p.target != nil && logStart > 0 {
				if err := cmp.Or(ctx.Err(), p.target.startAt(p.image, id, logStart)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// place also returns the offset at which the partition's empty log starts. Where the store has records,
// that is below their end, or 0 if the catalog has the start. Any other partition continues
// at the highest offset that it is known to have reached.
func place(tiered bool, e catalog.Entry, last journal.Position) (_ Partition, logStart protocol.Offset) {
	part := Partition{Tiered: tiered}
	if start := max(e.Start, last.LogStart); tiered && len(e.Ranges) > 0 && start < e.End {
		part.Start, part.End = start, e.End
		part.LostFrom, part.LostTo = e.End, max(e.End, e.InitialEnd, last.HighWatermark)
		if start > e.Start { // DeleteRecords had not reached the catalog
			logStart = start
		}
		return part, logStart
	}
	end := max(last.HighWatermark, e.End, e.InitialEnd, e.Discarded)
	part.Start, part.End = end, end
	part.LostFrom, part.LostTo = max(last.LogStart, e.Start), end
	return part, end
}

// fitShares makes the share groups forget the offsets that new records will take.
func (p *plan) fitShares(context.Context) error {
	for _, id := range inOrder(p.shares) {
		var records []runtime.Record
		for _, key := range p.shares[id].Keys() {
			part, exists := p.partitions[protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}]
			t := p.image.TopicByID(key.TopicID)
			if t == nil || !exists && int(key.Partition) < len(t.Partitions) { // deleted, or internal
				continue
			}
			p.groups[key.Group] = true
			// A partition that the metadata does not have yet starts at 0 when it is added again.
			if r, from, moved := p.shares[id].Rewind(key, part.End, p.now); moved {
				records = append(records, r)
				p.report.Moved = append(p.report.Moved, Move{key.Group, true, t.Name, key.Partition, from, part.End})
			}
		}
		if err := p.append(id, records); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) summarize() {
	r, users := p.report, map[string]bool{}
	for _, c := range p.image.ScramCredentials() {
		users[c.User] = true
	}
	for _, k := range p.image.AccessKeys(func(_, _ string) bool { return true }) {
		users[k.User] = true
	}
	r.OldClusterID, r.MetadataTime = p.image.ClusterID(), p.metadata.Written
	r.Users, r.ACLs, r.Groups = len(users), p.image.ACLs().Len(), len(p.groups)
	r.NeedsAuthorizer = p.metadata.Security.Authorizer || p.last().Security.Authorizer
	r.NeedsSecuredListener = p.metadata.Security.Listeners || p.last().Security.Listeners
	r.LostNodes = p.lostNodes()
	r.TransactionsMaySplit = p.image.Topic(txn.Topic) != nil || r.Aborted+r.AbortedDiskless > 0
	if p.backup == nil {
		p.summarizeJournal()
	} else if !p.incomplete && !p.backup.isPartial() {
		r.TransactionsMaySplit = false
	}
	if !p.o.Drill {
		p.warnOfStreamsState()
		p.warnOfStoppedPush()
		p.warnOfMirrors()
	}
	if p.report.Generation > p.last().Generation+1 && !p.o.Drill {
		p.warn("an earlier restore or recovery has claimed the store, but has not written to it. Do not start its " +
			"data directory after this restore: it can no longer use the store")
	}
	r.Moved = slices.DeleteFunc(r.Moved, func(m Move) bool { return trash.IsHiddenName(m.Topic) })
	slices.SortFunc(r.Moved, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

func (p *plan) summarizeJournal() {
	for _, problem := range p.view.Problems {
		p.object(damageFlag, "%s", problem)
	}
	p.incomplete = p.incomplete || len(p.view.Problems) > 0
	if p.incomplete {
		p.warn("the journal is incomplete, so the objects of tiered topics are listed from the store. The new cluster " +
			"keeps those that fit no partition until you run `ottla storage release`. If objects are lost too, the " +
			"newest ones may be missed, and compacted topics may get old values of deleted keys back")
	}
	for _, t := range p.image.Trash() {
		if p.hasRecords(t) {
			p.warn("topic %s stays in the trash, with only its tiered and diskless records", t.Trashed.Name)
		} else {
			p.warn("topic %s was in the trash, and is purged: the store has none of its records", t.Trashed.Name)
		}
		p.report.Topics--
	}
	p.report.Partitions = slices.DeleteFunc(p.report.Partitions, func(k Partition) bool {
		return trash.IsHiddenName(k.Topic)
	})
}
