// Package restore implements `ottla cluster restore`: it builds the data directory of one node from the
// journal or the backup in an object store. DESIGN.md says what the new cluster gets, and why.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Options are the arguments of Run. Secret and the flags are optional.
type Options struct {
	Bucket bucket.Bucket
	URL    string // of Bucket
	FS     vfs.FS
	Data   string // the absolute path of the data directory
	NodeID protocol.BrokerID
	Secret string // the old cluster's secret, which the new one keeps
	DryRun bool   // write nothing, and return the report even if it has objections
	// Drill restores a moment into a throw-away node, and writes nothing to Bucket, whose cluster may be running.
	Drill bool
	// At selects the backup's last moment up to that time. Without At and Source, Run takes the newest moment if the
	// backup was on, and otherwise the journal.
	At     time.Time
	Source Source
	// Each of these overrides one kind of objection: a cluster that is still writing, missing or corrupt objects,
	// a missing secret, access that was revoked after the moment, and partitions that were unavailable at the moment.
	Force, AcceptDamage, WithoutSecret, AcceptOldAccess, AcceptPartial bool

	Logger *slog.Logger
	// Waiting is told how long at most Run is about to watch for the old cluster's signs of life.
	Waiting func(time.Duration)
	// Fencing, unless it is nil, is told how long at most Run is about to wait for the old cluster to stop
	// acknowledging records.
	Fencing func(time.Duration)
	// Progress, unless it is nil, is called often with the bytes read of a moment. total is Report.DownloadBytes.
	Progress func(done, total int64)
}

// Report describes a restore. Its JSON form is the output of `ottla cluster restore`.
type Report struct {
	Done         bool              `json:"done"` // false after a dry run
	Drill        bool              `json:"drill,omitempty"`
	Node         protocol.BrokerID `json:"node"`
	OldClusterID string            `json:"old_cluster_id"`
	ClusterID    string            `json:"cluster_id"` // empty after a dry run
	Generation   prefix.Generation `json:"generation"` // that the new cluster claims
	MetadataTime time.Time         `json:"metadata_time"`

	Source Source `json:"source"`
	// The other fields of this group are set only if the source is the backup.
	Moment        *time.Time  `json:"moment,omitempty"`
	DownloadBytes int64       `json:"download_bytes,omitempty"`
	Extended      []Extension `json:"extended_limits,omitempty"`
	// AbortedPartitions counts the open transactions, once for each of their partitions. A dry run does not find them.
	AbortedPartitions int `json:"aborted_transactions,omitempty"`

	Topics int `json:"topics"`
	Users  int `json:"users"` // with a SCRAM credential or an access key
	ACLs   int `json:"acls"`
	Groups int `json:"groups"` // with a committed offset or a share position

	// The old cluster's static settings, without which the new node does not start.
	NeedsAuthorizer      bool `json:"needs_authorizer"`
	NeedsSecuredListener bool `json:"needs_secured_listener"`
	// RequiredSettings are further ones, as far as they can be passed on the command line.
	RequiredSettings map[string]string `json:"required_settings"`
	// InheritedConfigs are static settings of the old brokers that have become cluster-wide configs.
	InheritedConfigs map[string]string `json:"inherited_configs"`
	// LostNodes are the ids that hold the place of replicas until other nodes join.
	LostNodes []protocol.BrokerID `json:"lost_nodes"`

	Partitions []Partition `json:"partitions"` // all but those of internal topics
	Moved      []Move      `json:"moved_positions"`
	Aborted    int         `json:"aborted_offset_transactions"`
	// AbortedDiskless counts the open transactions of diskless topics, once for each of their partitions.
	AbortedDiskless int `json:"aborted_diskless_transactions"`
	// TransactionsMaySplit says that the old cluster used transactions. Each partition is restored up to its own point
	// in time, so a committed one may survive in only some.
	TransactionsMaySplit bool `json:"transactions_may_split"`

	Objections []Objection `json:"objections"`
	Warnings   []string    `json:"warnings"`
}

// Objection is a reason to refuse the restore, unless a flag overrides it.
type Objection struct {
	Problem string `json:"problem"`
	Flag    string `json:"flag"`
}

func (o Objection) String() string { return o.Problem + ". " + o.Flag + " restores all the same" }

// The flags of Options.Force, AcceptDamage, WithoutSecret, AcceptOldAccess and AcceptPartial.
const (
	forceFlag   = "--force"
	damageFlag  = "--accept-damage"
	secretFlag  = "--without-secret"
	accessFlag  = "--accept-old-access"
	partialFlag = "--accept-partial"
)

// Partition says what a partition has after the restore, and what it has lost.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Tiered    bool   `json:"tiered"`
	// The partition has the offsets from Start up to End. Markers that end its open transactions follow.
	Start protocol.Offset `json:"start_offset"`
	End   protocol.Offset `json:"end_offset"`
	// At the time AsOf it also had those from LostFrom up to LostTo. Later records are lost too. AsOf is
	// nil if the journal does not say where the partition ended.
	LostFrom protocol.Offset `json:"lost_from"`
	LostTo   protocol.Offset `json:"lost_to"`
	AsOf     *time.Time      `json:"as_of"`
	// MissingOffsets counts those from Start up to End whose objects the store lacks.
	MissingOffsets int64 `json:"missing_offsets"`
}

// Move is a group's position that did not fit the restored partition.
type Move struct {
	Group     string          `json:"group"`
	Share     bool            `json:"share_group"`
	Topic     string          `json:"topic"`
	Partition int32           `json:"partition"`
	From      protocol.Offset `json:"from"`
	To        protocol.Offset `json:"to"` // -1: removed, because the partition is not restored
}

// Run restores. It changes nothing until it has read the whole journal and found no objection. If it fails
// or is killed later, a node refuses to start on the directory, and Run can be called again.
func Run(ctx context.Context, o Options) (*Report, error) {
	if err := checkTarget(o); err != nil {
		return nil, err
	}
	latest, owner, err := prefix.Latest(ctx, o.Bucket)
	if err != nil {
		return nil, err
	}
	if latest == 0 {
		return nil, fmt.Errorf("no cluster has used %s: --from takes the old cluster's ottla.storage.url, with its "+
			"whole prefix, or a copy of the directory %s", o.URL, defaultStore)
	}
	if o.Drill { // the running cluster deletes what the journal lists
		o.Source = Backup
	}
	p, err := readPlan(ctx, o, latest+1, nil)
	if err == nil && !o.Drill {
		err = p.checkTakeover(ctx, latest, owner)
	}
	if err != nil {
		return nil, err
	}
	if o.DryRun {
		return p.report, nil
	}
	if err := refuse(o, p.report); err != nil {
		return nil, err
	}
	if p.backup != nil {
		o.Source = Backup // the wait for a handover must not make the moment look too old
	}
	return write(ctx, o, latest, p.last().Generation)
}

// checkTakeover looks for reasons to leave the store with the owner of its latest generation.
func (p *plan) checkTakeover(ctx context.Context, latest prefix.Generation, owner string) error {
	o := p.o
	if err := checkStoreLocation(o); err != nil && o.DryRun {
		p.warn("%v", err)
	} else if err != nil {
		return err
	}
	isForced := o.Force && !p.wouldLoseHandover()
	if err := refuse(o, p.report); !o.DryRun && (err != nil || isForced) { // without the wait
		return err
	}
	broker, alive, err := journal.Watch(ctx, o.Bucket, latest, o.Waiting)
	if err != nil || !alive {
		return err
	}
	if o.Force && !isForced {
		return errHandover
	}
	p.object(forceFlag, "cluster %s is still running: its node %d has just written to the store. Stop it; "+
		"a restore would take the store away from it", cmp.Or(owner, p.image.ClusterID()), broker)
	return nil
}

func refuse(o Options, r *Report) error {
	given := map[string]bool{
		forceFlag: o.Force, damageFlag: o.AcceptDamage, secretFlag: o.WithoutSecret, accessFlag: o.AcceptOldAccess,
		partialFlag: o.AcceptPartial,
	}
	var standing []string
	for _, objection := range r.Objections {
		if !given[objection.Flag] {
			standing = append(standing, objection.String())
		}
	}
	if len(standing) == 0 {
		return nil
	}
	return errors.New(strings.Join(standing, "\n  "))
}

func (o Options) fencing(limit time.Duration) {
	if o.Fencing != nil {
		o.Fencing(limit)
	}
}

// warnOfUnconfirmed names the brokers that may have acknowledged records after their last journal.
func (p *plan) warnOfUnconfirmed(incarnations []protocol.ID) {
	var ids []protocol.BrokerID
	for _, b := range p.image.Brokers() {
		if !b.Fenced && slices.Contains(incarnations, b.Incarnation) {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) > 0 {
		p.warn("the old nodes %v have not confirmed that they have stopped: they are down, cannot reach the store, or "+
			"run an older version. What they have acknowledged after the times above is not restored", ids)
	}
}

// errOvertaken must not advise to run the command again, which would take the store from the winner.
var errOvertaken = errors.New("another restore or recovery has claimed the store meanwhile; use its cluster")

// write claims the store, and only then reads the journal from which it builds the directory. The old
// cluster confirms its ownership before it deletes an object, so it deletes none that this journal lists.
// journaled is the last generation that has written a journal. A drill writes only to the directory.
func write(ctx context.Context, o Options, latest, journaled prefix.Generation) (_ *Report, err error) {
	clusterID := protocol.NewID().String()
	t, err := openTarget(o, clusterID)
	if err != nil {
		return nil, err
	}
	defer func() { err = t.finish(err) }()
	generation := latest + 1
	if !o.Drill {
		generation, err = prefix.Claim(ctx, o.Bucket, latest, clusterID)
	}
	if errors.Is(err, prefix.ErrForeign) {
		return nil, errOvertaken
	}
	if err != nil {
		return nil, err
	}
	var unconfirmed []protocol.ID
	if mayRun := o.Force || journaled < latest; mayRun && !o.Drill && !sabotage.On(sabotage.RestoreSkipsHandover) {
		if unconfirmed, err = journal.AwaitHandover(ctx, o.Bucket, journaled, o.fencing); err != nil {
			return nil, err
		}
	}
	p, err := readPlan(ctx, o, generation, t)
	if err != nil {
		return nil, err
	}
	p.warnOfUnconfirmed(unconfirmed)
	if err := refuse(o, p.report); err != nil {
		return nil, err
	}
	if o.Drill {
		if err := p.createDrillStore(ctx, clusterID); err != nil {
			return nil, err
		}
		return p.report, t.commit(p)
	}
	if p.incomplete || (p.backup != nil && p.backup.sparesObjects) {
		if err := prefix.Spare(ctx, o.Bucket, generation); err != nil {
			return nil, err
		}
	}
	if id := p.image.StorageID(); id != "" { // in case the store has lost it
		if err := prefix.RestoreID(ctx, o.Bucket, id); err != nil {
			return nil, err
		}
	}
	if err := t.commit(p); err != nil {
		return nil, err
	}
	return p.report, nil
}
