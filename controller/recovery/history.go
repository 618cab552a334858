package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	stdlog "log"
	"log/slog"
	"math"
	"path"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/controller/raftlog"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
)

var metadataPartition = protocol.TopicPartition{Topic: protocol.MetadataTopic}

// history is the end of a node's metadata log.
type history struct {
	raftID uint64
	term   uint64 // the newest that the node has seen
	// images are the state at the stored commit index and after each later entry. The lost quorum may or
	// may not have committed those entries.
	images []*image.Image
	// soleVoter is true if the node is the only voter in all of those states.
	soleVoter bool
	voters    []uint64 // raft ids, after the last entry
}

func (h *history) last() *image.Image { return h.images[len(h.images)-1] }

// HasPeers reports whether the metadata log in dir, the first log directory of a controller that is not
// running, shows other nodes than id. It changes nothing on the disk.
func HasPeers(fsys vfs.FS, dir string, id protocol.BrokerID) (bool, error) {
	n := &node{fs: fsys, dirs: []*directory{{path: dir}}}
	h, err := n.readHistory(slog.New(slog.DiscardHandler))
	if err != nil {
		return false, fmt.Errorf("cannot read the metadata in %s: %w", dir, err)
	}
	return !h.soleVoter || len(h.last().Controllers()) > 1 ||
		slices.ContainsFunc(h.last().Brokers(), func(b *image.Broker) bool { return b.ID != id }), nil
}

// readHistory replays the node's metadata log. Opening a log repairs it and replays the redo log, so it
// works on a copy in memory, and the disk stays as it is.
func (n *node) readHistory(logger *slog.Logger) (_ *history, err error) {
	dir, mem := n.dirs[0].path, vfs.NewMem()
	for _, sub := range []string{"", quorumDir, metadataPartition.String()} {
		if err := copyFiles(n.fs, mem, path.Join(dir, sub)); err != nil {
			return nil, err
		}
	}
	store, err := log.OpenStore(log.StoreOptions{FS: mem, Dirs: []string{dir}, Logger: logger, CleanerOff: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	l, err := store.Open(metadataPartition, protocol.MetadataTopicID, controller.LogConfig(), log.NopObserver{})
	if err != nil {
		return nil, err
	}
	storage, err := raftlog.Open(raftlog.Options{Log: l, FS: mem, Dir: n.quorumPath(), Logger: logger})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, storage.Close()) }()
	return replay(storage)
}

// copyFiles copies the files of one directory, if it exists, without its subdirectories.
func copyFiles(from, to vfs.FS, dir string) error {
	entries, err := from.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, to.MkdirAll(dir)); err != nil {
		return err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() || e.Name() == ballastName || e.Name() == lockName {
			continue
		}
		name := path.Join(dir, e.Name())
		content, err := vfs.ReadFile(from, name, math.MaxInt32)
		if err != nil {
			return err
		}
		f, err := to.Create(name)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(content, 0)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func replay(s *raftlog.Storage) (*history, error) {
	hard, conf, err := s.InitialState()
	if err != nil {
		return nil, err
	}
	img, snapshot := image.Empty(), s.SnapshotMetadata()
	err = s.ReadSnapshot(func(chunk []byte) (err error) {
		img, _, err = img.ApplyList(protocol.Offset(snapshot.GetIndex()), protocol.Term(snapshot.GetTerm()), chunk)
		return err
	})
	if err != nil {
		return nil, err
	}
	// The raft node never runs. It only computes the voters from the configuration changes.
	members, err := raft.NewRawNode(&raft.Config{
		ID: s.RaftID(), Storage: s, Applied: snapshot.GetIndex(), ElectionTick: 2, HeartbeatTick: 1,
		MaxInflightMsgs: 1, Logger: &raft.DefaultLogger{Logger: stdlog.New(io.Discard, "", 0)},
	})
	if err != nil {
		return nil, err
	}
	last, err := s.LastIndex()
	if err != nil {
		return nil, err
	}
	h := &history{raftID: s.RaftID(), term: hard.GetTerm(), soleVoter: true}
	for index := snapshot.GetIndex(); ; index++ {
		if index >= hard.GetCommit() {
			h.images = append(h.images, img)
			h.soleVoter = h.soleVoter && len(conf.GetVotersOutgoing()) == 0 &&
				slices.Equal(conf.GetVoters(), []uint64{h.raftID})
		}
		if index >= last {
			h.voters = conf.GetVoters()
			return h, nil
		}
		entries, err := s.Entries(index+1, index+2, math.MaxUint64)
		if err == nil {
			img, conf, err = applyEntry(members, img, conf, entries[0])
		}
		if err != nil {
			return nil, fmt.Errorf("apply metadata entry %d: %w", index+1, err)
		}
	}
}

func applyEntry(members *raft.RawNode, img *image.Image, conf *pb.ConfState,
	e *pb.Entry) (*image.Image, *pb.ConfState, error) {
	at, term := protocol.Offset(e.GetIndex()), protocol.Term(e.GetTerm())
	switch {
	case e.GetType() == pb.EntryConfChange:
		var change pb.ConfChange
		if err := proto.Unmarshal(e.GetData(), &change); err != nil {
			return nil, nil, err
		}
		conf = members.ApplyConfChange(&change)
	case e.GetType() == pb.EntryConfChangeV2:
		var change pb.ConfChangeV2
		if err := proto.Unmarshal(e.GetData(), &change); err != nil {
			return nil, nil, err
		}
		conf = members.ApplyConfChange(&change)
	case len(e.GetData()) > 0:
		next, _, _, err := quorum.Next(img, at, term, e.GetData())
		return next, conf, err
	}
	next, _ := img.Apply(at, term, nil)
	return next, conf, nil
}
