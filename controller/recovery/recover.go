package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/controller/image"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/client"
)

// Options are the arguments of Recover and Rejoin. All but Force are required.
type Options struct {
	FS     vfs.FS
	Dirs   []string // all log directories of the node, in the order of log.dirs
	Logger *slog.Logger
	Dial   client.DialFunc // Recover asks the other nodes whether their quorum is lost
	Force  bool            // Recover goes on to Confirm in spite of Report.Objection
	// Confirm is shown the report before anything is changed, unless there is nothing to do. If it
	// returns false or an error, nothing is changed.
	Confirm func(*Report) (bool, error)
}

// Action is what the command does to a node.
type Action string

// The actions.
const (
	ActionNone    Action = "none"    // the node is the only voter, or has joined the recovered cluster
	ActionRecover Action = "recover" // make the node the only voter of a new quorum
	ActionFinish  Action = "finish"  // complete a recovery that was interrupted after it had written the metadata
	ActionRejoin  Action = "rejoin"  // prepare the node to join a recovered cluster
)

// Report describes a recovery. Its JSON form is the output of `ottla cluster recover`.
type Report struct {
	Action       Action            `json:"action"`
	Done         bool              `json:"done"` // false: nothing was changed
	Node         protocol.BrokerID `json:"node"`
	OldClusterID string            `json:"old_cluster_id"`
	ClusterID    string            `json:"cluster_id"` // empty until ActionRecover is done

	// MetadataOffset and MetadataTerm are the end of the node's metadata log; -1 and 0 if unknown. Of
	// several survivors, the one with the highest term, and then offset, knows most.
	MetadataOffset protocol.Offset `json:"metadata_offset"`
	MetadataTerm   protocol.Term   `json:"metadata_term"`
	// Unconfirmed counts the last entries, of which the node does not know that they were committed.
	Unconfirmed int `json:"unconfirmed_entries"`
	// Ahead, for ActionRejoin, counts the node's entries beyond the recovered metadata.
	Ahead int `json:"entries_ahead"`

	// Objection, for ActionRecover, says why the quorum does not seem to be lost; usually it is empty.
	Objection string `json:"objection"`

	// For ActionRecover.
	LostNodes  []LostNode  `json:"lost_nodes"`
	Partitions int         `json:"partitions"`
	Served     int         `json:"served_partitions"`
	AtRisk     []Partition `json:"at_risk"` // all partitions that are not InSync
	// UsesStore says that the node knows of an object store, from which the cluster completes its tiered topics.
	UsesStore bool `json:"uses_store"`
	// Trash has the former names of the topics in the trash, oldest first. The lost quorum may have restored them, so
	// the cluster holds them until the recovery's notice is dismissed. The fields above omit their partitions.
	Trash []string `json:"trash"`
}

func newReport(n *node) *Report {
	return &Report{
		Action: ActionNone, Node: n.id(), OldClusterID: n.clusterID(), MetadataOffset: -1,
		LostNodes: []LostNode{}, AtRisk: []Partition{}, Trash: []string{},
	}
}

func (r *Report) describe(h *history) {
	r.MetadataOffset, r.MetadataTerm, r.Unconfirmed = h.last().Offset(), h.last().Term(), len(h.images)-1
}

// Recover makes a stopped controller the only voter of a new quorum, under a new cluster id. If it is
// interrupted, the node refuses to start until Recover has been called again.
func Recover(o Options) (_ *Report, err error) {
	n, err := openNode(o.FS, o.Dirs)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if err := checkNotSuperseded(o.FS, o.Dirs); err != nil {
		return nil, err
	}
	if n.quorumOf == "" {
		return nil, fmt.Errorf("%s has no metadata log: node %d is only a broker. Recover a node with the controller "+
			"role, and then join this one to it with --join", o.Dirs[0], n.id())
	}
	h, err := n.readHistory(o.Logger)
	if err != nil {
		return nil, fmt.Errorf("cannot read the metadata in %s: %w", o.Dirs[0], err)
	}
	report := newReport(n)
	report.describe(h)
	switch parent := h.last().ClusterID(); {
	case parent == "":
		return nil, fmt.Errorf("%s has no metadata: node %d has never caught up with its cluster", o.Dirs[0], n.id())
	case parent == n.quorumOf && h.soleVoter:
		return report, n.finish(o, report)
	}
	return report, n.recover(o, h, report)
}

// finish completes the last step of a recovery, if it is still to do.
func (n *node) finish(o Options, report *Report) error {
	if report.ClusterID = n.quorumOf; n.labelled(n.quorumOf) {
		return nil
	}
	id, recovered := protocol.ParseLineage(n.quorumOf)
	if !recovered {
		return fmt.Errorf("not all of %v belong to cluster %s", o.Dirs, n.quorumOf)
	}
	if err := n.checkCluster(id); err != nil {
		return err
	}
	report.Action = ActionFinish
	if ok, err := o.Confirm(report); !ok || err != nil {
		return err
	}
	err := n.relabel(id)
	report.Done = err == nil
	return err
}

// chunkBytes is the size of one list of records in the snapshot.
const chunkBytes = 1 << 20

// recover writes the state file, the snapshot and meta.properties, in that order and each atomically.
// From the first step to the last their cluster ids differ, so no version of ottla starts on them.
func (n *node) recover(o Options, h *history, report *Report) (err error) {
	last := h.last()
	id, resumed := protocol.ParseLineage(n.quorumOf)
	if resumed = resumed && id.Continues(last.ClusterID()); !resumed {
		if id, err = protocol.NewLineage(last.ClusterID(), last.Offset()); err != nil {
			return err
		}
	}
	if err := n.checkCluster(id); err != nil {
		return err
	}
	disk, err := n.readReplicas()
	if err != nil {
		return err
	}
	plan := planner{self: n.id(), home: n.dirs[0].meta.DirectoryID, history: h, disk: disk, report: report}
	records := plan.records(id.String())
	report.Action = ActionRecover
	if err := n.probeOthers(o.Dial, h, report); err != nil {
		return err
	}
	if report.Objection != "" && !o.Force && !resumed { // an interrupted recovery has no way back
		return fmt.Errorf("%s. Nothing was changed; --force recovers all the same", report.Objection)
	}
	if ok, err := o.Confirm(report); !ok || err != nil {
		return err
	}
	snapshot := &pb.SnapshotMetadata{
		Index: new(uint64(last.Offset()) + image.OffsetGap), Term: new(h.term + termGap),
		ConfState: pb.EnsureConfState(&pb.ConfState{Voters: []uint64{h.raftID}}),
	}
	if err := raftlog.Rebrand(n.fs, n.quorumPath(), id.String(), snapshot.GetTerm()); err != nil {
		return interrupted(err)
	}
	// A node that had not completed its first start would go on looking for its seeds.
	if err := checkpoint.RemoveJoining(n.fs, n.dirs[0].path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return interrupted(err)
	}
	err = raftlog.Plant(n.fs, n.quorumPath(), snapshot, func(yield func([]byte) bool) {
		for rs := range record.Split(records, chunkBytes) {
			if !yield(record.Encode(rs)) {
				return
			}
		}
	})
	if err == nil {
		err = n.relabel(id)
	}
	report.ClusterID, report.Done = id.String(), err == nil
	return interrupted(err)
}

func interrupted(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w; fix the cause and run the same command again", err)
}

// Rejoin prepares a stopped node of the old cluster to join the recovered one, which runs at address,
// with its partitions. It deletes the node's metadata log. If it is interrupted, the node refuses to
// start until Rejoin has been called again.
func Rejoin(o Options, clusterID, address string) (_ *Report, err error) {
	id, recovered := protocol.ParseLineage(clusterID)
	if !recovered {
		return nil, fmt.Errorf("%q is not the id of a recovered cluster: `ottla cluster describe` shows it", clusterID)
	}
	n, err := openNode(o.FS, o.Dirs)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.close()) }()
	if err := n.checkCluster(id); err != nil {
		return nil, fmt.Errorf("%w; empty the directory to join as a new node", err)
	}
	report := newReport(n)
	report.ClusterID = clusterID
	oldQuorum := n.quorumOf != "" && n.quorumOf != clusterID
	if !oldQuorum && n.labelled(clusterID) && checkNotSuperseded(o.FS, o.Dirs) == nil {
		return report, nil
	}
	if oldQuorum {
		if h, err := n.readHistory(o.Logger); err != nil { // the log is deleted anyway
			o.Logger.Warn("cannot compare this node's metadata with the recovered cluster's", "error", err)
		} else {
			report.describe(h)
			report.Ahead = max(0, id.Behind(h.last().Offset())) // the stored commit index may lag
		}
	}
	report.Action = ActionRejoin
	if ok, err := o.Confirm(report); !ok || err != nil {
		return report, err
	}
	err = n.rejoin(o, id, address, oldQuorum)
	report.Done = err == nil
	return report, interrupted(err)
}

// rejoin keeps the node from starting with the superseded file, from its first step to its last.
func (n *node) rejoin(o Options, id protocol.Lineage, address string, oldQuorum bool) error {
	dir := n.dirs[0].path
	err := checkpoint.WriteSuperseded(n.fs, dir, checkpoint.Successor{ClusterID: id.String(), Address: address})
	if err != nil {
		return err
	}
	if oldQuorum || n.quorumOf == "" {
		if err := checkpoint.WriteJoining(n.fs, dir, []string{address}); err != nil {
			return err
		}
	}
	if err := n.relabel(id); err != nil {
		return err
	}
	if oldQuorum {
		if err := n.eraseQuorum(o.Logger); err != nil {
			return err
		}
	}
	return checkpoint.RemoveSuperseded(n.fs, dir)
}

func (n *node) eraseQuorum(logger *slog.Logger) (err error) {
	if err := n.close(); err != nil { // the store takes the lock
		return err
	}
	store, err := log.OpenStore(log.StoreOptions{
		FS: n.fs, Dirs: []string{n.dirs[0].path}, Logger: logger, CleanerOff: true,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	l, err := store.Open(metadataPartition, protocol.MetadataTopicID, log.DefaultConfig(), log.NopObserver{})
	if err != nil {
		return err
	}
	if err := store.Delete(l); err != nil {
		return err
	}
	return raftlog.Erase(n.fs, n.quorumPath())
}
