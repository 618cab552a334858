package restore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/group/runtime"
	"ottla/internal/base/limits"
	"ottla/internal/base/phrase"
	"ottla/internal/storage/bucket"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Names in the data directory.
const (
	// stagingDir holds the quorum's state until the restore is complete. It is made first, and renaming it
	// to quorumDir is the last step.
	stagingDir   = "restore.incomplete"
	stagingLock  = "restore.lock" // in stagingDir
	quorumDir    = "quorum"
	defaultStore = "ottla.objects"
	lostAndFound = "lost+found"
)

const (
	snapshotChunkBytes = 1 << 20
	batchBytes         = 256 << 10 // of the batches that the restore makes; followers fetch them whole
	snapshotTerm       = 2         // above that of the bootstrap
)

// storeInData reports whether the store is the default one of the new data directory.
func storeInData(o Options) bool {
	return strings.TrimRight(o.URL, "/") == bucket.DirectoryURL(path.Join(o.Data, defaultStore))
}

// leftovers returns what an interrupted restore has written, and refuses a directory with anything else.
func leftovers(o Options) (names []string, err error) {
	entries, err := o.FS.ReadDir(o.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot use --data: %w", err)
	}
	interrupted, foreign := false, ""
	for _, e := range entries {
		switch name := e.Name(); {
		case name == stagingDir:
			interrupted = true
		case name == defaultStore && !storeInData(o):
			return nil, fmt.Errorf("%s is not empty: it contains %s, which is not the store of --from; choose an "+
				"empty or new directory for --data", o.Data, name)
		case name != lostAndFound && name != defaultStore:
			isOwn, err := log.IsStoreEntry(o.FS, o.Data, e)
			if err != nil {
				return nil, fmt.Errorf("cannot use --data: %w", err)
			}
			names = append(names, name)
			if !isOwn && name != drillStore && name != requirementsName {
				foreign = name
			}
		}
	}
	if len(names) > 0 && (!interrupted || foreign != "") {
		return nil, fmt.Errorf("%s is not empty: it contains %s; choose an empty or new directory for --data",
			o.Data, cmp.Or(foreign, names[0]))
	}
	return names, nil
}

func checkTarget(o Options) error {
	if strings.HasPrefix(bucket.DirectoryURL(o.Data)+"/", strings.TrimRight(o.URL, "/")+"/") {
		return fmt.Errorf("%s is within the store %s: choose another --data", o.Data, o.URL)
	}
	if o.Drill && storeInData(o) {
		return fmt.Errorf("a drill is deleted afterwards, and %s has the store: choose another --data", o.Data)
	}
	_, err := leftovers(o)
	return err
}

// checkStoreLocation refuses a store in the data directory of another node. It would go on as the new cluster's only
// copy of its records, in a directory that looks obsolete.
func checkStoreLocation(o Options) error {
	u, err := url.Parse(o.URL)
	if err != nil {
		return err
	}
	if u.Scheme != "file" || storeInData(o) {
		return nil
	}
	store := path.Clean(u.Path)
	for dir := path.Dir(store); dir != path.Dir(dir); dir = path.Dir(dir) {
		if _, err := o.FS.Stat(path.Join(dir, "meta.properties")); err == nil {
			moved := phrase.ShellQuote(path.Join(o.Data, defaultStore))
			return fmt.Errorf("the store is inside the old data directory %s, and deleting that would delete the new "+
				"cluster's records. Stop the old node, move the store with `mkdir -p %s && mv %s %s`, and restore "+
				"with --from %s", dir, phrase.ShellQuote(o.Data), phrase.ShellQuote(store), moved, moved)
		}
	}
	return nil
}

// target is the data directory while it is written.
type target struct {
	o         Options
	clusterID string
	directory protocol.DirectoryID
	lock      io.Closer
	store     *log.Store // nil once it is closed
	logs      map[protocol.TopicIDPartition]*log.Log
}

// openTarget locks the directory, and removes what an interrupted restore has left in it.
func openTarget(o Options, clusterID string) (_ *target, err error) {
	t := &target{o: o, clusterID: clusterID, directory: protocol.NewID(), logs: map[protocol.TopicIDPartition]*log.Log{}}
	if _, err := leftovers(o); err != nil { // reading the journal may have taken long
		return nil, err
	}
	openFiles, err := limits.OpenFiles()
	if err != nil {
		return nil, err
	}
	staging := path.Join(o.Data, stagingDir)
	if err := o.FS.MkdirAll(staging); err != nil {
		return nil, fmt.Errorf("cannot use --data: %w", err)
	}
	if t.lock, err = o.FS.Lock(path.Join(staging, stagingLock)); errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("another restore is writing to %s", o.Data)
	} else if err != nil {
		return nil, err
	}
	if err = t.clear(); err == nil {
		t.store, err = log.OpenStore(log.StoreOptions{
			FS: o.FS, Dirs: []string{o.Data}, Logger: o.Logger, CleanerOff: true, Staging: true,
			MaxOpenFiles: limits.SplitDescriptors(openFiles).Files,
		})
	}
	if err == nil {
		err = t.store.Format(clusterID, o.NodeID, t.directory)
	}
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

func (t *target) clear() error {
	names, err := leftovers(t.o)
	if err != nil {
		return err
	}
	staged, err := t.o.FS.ReadDir(path.Join(t.o.Data, stagingDir))
	if err != nil {
		return err
	}
	for _, e := range staged {
		if e.Name() != stagingLock {
			names = append(names, path.Join(stagingDir, e.Name()))
		}
	}
	for _, name := range names {
		if err := t.o.FS.RemoveAll(path.Join(t.o.Data, name)); err != nil {
			return err
		}
	}
	return errors.Join(t.o.FS.SyncDir(t.o.Data), t.o.FS.SyncDir(path.Dir(t.o.Data)))
}

func (t *target) closeStore() error {
	store := t.store
	if t.store = nil; store == nil {
		return nil
	}
	return store.Close()
}

func (t *target) close() error { return errors.Join(t.closeStore(), t.lock.Close()) }

// finish closes the directory after a restore that has ended with err.
func (t *target) finish(err error) error {
	if err = errors.Join(err, t.close()); err != nil && !errors.Is(err, errOvertaken) {
		return fmt.Errorf("%w; fix the cause and run the same command again", err)
	}
	return err
}

func (t *target) log(img *image.Image, id protocol.TopicIDPartition) (l *log.Log, err error) {
	if l = t.logs[id]; l == nil {
		name := protocol.TopicPartition{Topic: img.TopicByID(id.ID).Name, Partition: id.Partition}
		if l, err = t.store.Open(name, id.ID, log.DefaultConfig(), log.NopObserver{}); err == nil {
			t.logs[id] = l
		}
	}
	return l, err
}

// startAt makes an empty log that begins at an offset.
func (t *target) startAt(img *image.Image, id protocol.TopicIDPartition, offset protocol.Offset) error {
	l, err := t.log(img, id)
	if err != nil {
		return err
	}
	return l.ResetTo(offset)
}

func (t *target) appendRecords(img *image.Image, id protocol.TopicIDPartition, epoch protocol.LeaderEpoch,
	records []runtime.Record, now time.Time,
) error {
	builder := batch.NewBuilder()
	for n, r := range records {
		if builder.Add(now.UnixMilli(), r.Key, r.Value); builder.Size() < batchBytes && n < len(records)-1 {
			continue
		}
		l, err := t.log(img, id)
		if err == nil {
			err = l.Append(builder.Build(nil), log.AppendOptions{Origin: log.Internal, Epoch: epoch}, new(log.AppendInfo))
		}
		if err != nil {
			return err
		}
		builder.Reset()
	}
	return nil
}

// commit writes the metadata, makes everything durable, and then lets a node start.
func (t *target) commit(p *plan) error {
	disk, data := t.o.FS, t.o.Data
	for _, l := range t.logs {
		if err := l.Flush(); err != nil {
			return err
		}
	}
	if err := t.writeQuorum(p); err != nil {
		return fmt.Errorf("write the metadata: %w", err)
	}
	if err := t.closeStore(); err != nil {
		return err
	}
	if t.o.Secret != "" {
		if err := checkpoint.WriteSecret(disk, data, t.o.Secret); err != nil {
			return err
		}
	}
	needs := requirements{
		Authorizer: p.report.NeedsAuthorizer, SecuredListener: p.report.NeedsSecuredListener,
		Safeguards: p.safeguards.accepted,
	}
	if !storeInData(t.o) {
		needs.Storage = t.o.URL
	}
	if t.o.Drill {
		needs.OriginalAddresses = p.originalAddresses()
	}
	if err := needs.write(disk, data); err != nil {
		return err
	}
	if err := disk.Rename(path.Join(data, stagingDir), path.Join(data, quorumDir)); err != nil {
		return err
	}
	p.report.Done, p.report.ClusterID = true, t.clusterID
	return errors.Join(disk.SyncDir(data), disk.Remove(path.Join(data, quorumDir, stagingLock)))
}

// writeQuorum bootstraps a quorum of one voter, and gives it the metadata as a snapshot far beyond its log.
func (t *target) writeQuorum(p *plan) error {
	dir := path.Join(t.o.Data, stagingDir)
	l, err := t.store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		controller.LogConfig(), log.NopObserver{})
	if err != nil {
		return err
	}
	storage, err := raftlog.Open(raftlog.Options{Log: l, FS: t.o.FS, Dir: dir, Logger: t.o.Logger})
	if err != nil {
		return err
	}
	if err := storage.Bootstrap(t.clusterID); err != nil {
		return errors.Join(err, storage.Close())
	}
	index := p.beyond(image.OffsetGap, func(img *image.Image) int64 { return int64(img.Offset()) })
	snapshot := &pb.SnapshotMetadata{
		Index: new(uint64(index)), Term: new(uint64(snapshotTerm)),
		ConfState: pb.EnsureConfState(&pb.ConfState{Voters: []uint64{storage.RaftID()}}),
	}
	if err := storage.Close(); err != nil {
		return err
	}
	if err := raftlog.Rebrand(t.o.FS, dir, t.clusterID, snapshotTerm); err != nil {
		return err
	}
	err = raftlog.Plant(t.o.FS, dir, snapshot, func(yield func([]byte) bool) {
		for list := range record.Split(p.records(t.clusterID, t.directory), snapshotChunkBytes) {
			if !yield(record.Encode(list)) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	// Otherwise the first start would do this, and warn of an interrupted installation.
	return l.ResetTo(protocol.Offset(snapshot.GetIndex() + 1))
}
