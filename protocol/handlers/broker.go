package handlers

import (
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Partitions finds the partitions that this broker leads.
type Partitions interface {
	// Leader is the partition if this broker leads it; else NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID or KAFKA_STORAGE_ERROR.
	Leader(id protocol.TopicID, partition int32) (Partition, error)
	// Readable is the partition if consumers may read from the replica here, be it the leader's or a follower's (KIP-392). Errors as Leader.
	Readable(id protocol.TopicID, partition int32) (Partition, error)
	// Deletable is Leader, but also finds a tiered partition that is unavailable until the records of a corrupt object
	// are deleted.
	Deletable(id protocol.TopicID, partition int32) (Partition, error)
	// ReplicaLog returns the log of any replica on this broker, for reading, and the partition's leader epoch. The errors
	// are those of Leader, with NOT_LEADER_OR_FOLLOWER for a partition that has no replica here.
	ReplicaLog(id protocol.TopicID, partition int32) (*log.Log, protocol.LeaderEpoch, error)
	// Newest is the state that says who leads, nil before there is one: Controller.Image has it a moment later.
	Newest() *image.Image
}

// Partition is a partition that this broker leads, or led when it was found: every method answers NOT_LEADER_OR_FOLLOWER after that.
type Partition interface {
	ingest.Preparer
	// Append writes one batch, in place. acks is the producer's: -1 asks for min.insync.replicas as well. It keeps no reference to records.
	Append(records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error
	// Read pins out.Range; whoever gets it releases it once. FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, OFFSET_OUT_OF_RANGE.
	Read(o log.ReadOptions, out *log.ReadResult) error
	Offsets() log.Offsets
	// Promised is the high watermark, or beyond it the log end that it is about to reach because nobody else has to have it: what a producer with acks=1 was told of is before it.
	Promised() protocol.Offset
	// Closest is the follower that a consumer in a rack, at an offset, had better read from (KIP-392); NoBroker: this broker.
	Closest(rack string, from protocol.Offset) protocol.BrokerID
	// Waiters is advanced when the high watermark moves and failed when leadership is lost.
	Waiters() *purgatory.List
	// StableWaiters are for who reads up to the last stable offset: advanced when that moves.
	StableWaiters() *purgatory.List
	// OffsetForTimestamp finds the first record at or after ts (milliseconds), or the one with the highest timestamp for -3; its Offset is -1 if there is none below the isolation's limit.
	// It also answers -4, -5 and -6. Like Read, a search may fail with a *log.PendingError.
	OffsetForTimestamp(ts int64, isolation int8) (log.TimestampOffset, error)
	// OffsetForArrival returns an offset below which all records had arrived by a Unix time. It may be pending too.
	OffsetForArrival(ms int64) (protocol.Offset, error)
	// EpochEnd is the largest epoch up to wanted and where it ends; -1, -1 if unknown. current is checked first, -1 is not.
	EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error)
	// Replicating reports whether a follower still gets its leader's records.
	Replicating() bool
	// CountFetched counts what a consumer is sent.
	CountFetched(bytes, records int64)
	// DeleteRecordsWith moves the log start to before (-1: the high watermark) and returns it.
	DeleteRecordsWith(before protocol.Offset, o protocol.DeleteOverrides) (low protocol.Offset, err error)
	// AwaitDeleted calls done once, from any goroutine and possibly before it returns, when the
	// deletion of the records before an offset is durable on the replicas, or with NOT_LEADER_OR_FOLLOWER.
	AwaitDeleted(before protocol.Offset, done func(error))
	// StartVerification begins to verify that a transactional batch belongs to an open transaction (KIP-890). It
	// returns 0 if the partition knows that already. Otherwise the caller asks the transaction coordinator, and passes
	// the guard to Append, which fails with INVALID_TXN_STATE if a marker has come meanwhile.
	StartVerification(h *batch.Header) (log.Guard, error)
	// EndTransaction appends a marker; it is committed when Waiters pass info.NextOffset. TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH, and the errors of Append.
	EndTransaction(e log.TransactionEnd, info *log.AppendInfo) error
}

// LogDirs are the folders that this broker keeps logs in.
type LogDirs interface {
	// LogDirs describes every log directory. It may read from the disk.
	LogDirs() []LogDir
	// Move has a replica move to the log directory of that path, some time soon. LOG_DIR_NOT_FOUND, KAFKA_STORAGE_ERROR, REPLICA_NOT_AVAILABLE.
	Move(tp protocol.TopicPartition, dir string) error
	// Repairs are the replicas of this broker that are not whole.
	Repairs() []Repair
}

// LogDir is one log directory.
type LogDir struct {
	Path        string
	Err         error // why it is offline; KAFKA_STORAGE_ERROR on the wire
	Total, Free int64 // bytes of its file system, and those that may still be written; -1: unknown
	Cordoned    bool  // an administrator wants nothing new there
	Partitions  []LogDirPartition
}

// LogDirPartition is one partition's log in a directory.
type LogDirPartition struct {
	protocol.TopicPartition
	Size int64 // bytes of all segments
	// Future says that it is the copy of a replica that moves here from another directory. Lag is how many offsets that lacks.
	Future bool
	Lag    int64
	// Load is what this broker tells the controller of a partition that it leads (LoadTag); nil: nothing.
	Load []byte
}

// LoadTag is ours in DescribeLogDirs. In a request it asks for the loads by which the cluster balances; then it has two bytes in the answer, with partitions that the broker leads: the step (placement.Step) of the bytes that there are, and that of the bytes that are written in a second.
const LoadTag = 10_001

// Metadata is the log of the metadata quorum, on a node that has a part in it, for the nodes that have none.
type Metadata interface {
	// ReadCommitted finds whole batches from offset from on, at most maxBytes but always one, up to out.Offsets.HighWatermark: what Controller.Image has. It pins out.Range, which is empty where
	// there is nothing yet. NOT_LEADER_OR_FOLLOWER if this node has not caught up, or is cut off; OFFSET_OUT_OF_RANGE below the log's start.
	ReadCommitted(from protocol.Offset, maxBytes int, out *log.ReadResult) error
	// CommittedWaiters is advanced when the high watermark moves, and failed when ReadCommitted begins to fail.
	CommittedWaiters() *purgatory.List
	// NewestSnapshot is the offset behind the newest snapshot, and its term.
	NewestSnapshot() (end protocol.Offset, term protocol.Term, ok bool)
	// ReadSnapshot reads at most maxBytes of a snapshot from position on. SNAPSHOT_NOT_FOUND, POSITION_OUT_OF_RANGE.
	ReadSnapshot(end protocol.Offset, term protocol.Term, position int64, maxBytes int) (b []byte, size int64, err error)
	// Committed calls done once, from any goroutine, with the offset behind all that was committed when it was called. NOT_CONTROLLER.
	Committed(done func(protocol.Offset, error))
}

// Controller is the metadata quorum as a handler sees it.
type Controller interface {
	// Image is the committed and applied state.
	Image() *image.Image
	// Submit has the quorum's leader decide req (CreateTopics, DeleteTopics, CreatePartitions, AlterConfigs, IncrementalAlterConfigs, UpdateFeatures, the keys about registrations and voters), or answer it
	// (DescribeQuorum), and calls done once, when the decision is committed and applied here or has failed.
	// done runs on the controller's goroutine.
	Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error))
}

// ProducerIDs gives out producer ids, each once in the cluster's life. done is called once, from any goroutine, possibly before Next returns.
type ProducerIDs interface {
	Next(done func(protocol.ProducerID, error))
}

// Authorizer says who may do what. *authz.Authorizer documents the methods.
type Authorizer interface {
	// EnforcesACLs reports whether the APIs that list and change ACLs are served.
	EnforcesACLs() bool
	AllowedFrom(p protocol.Principal, host netip.Addr, op protocol.Operation, r protocol.Resource) bool
	AllowedByACL(p protocol.Principal, host netip.Addr, op protocol.Operation, r protocol.Resource) bool
	AllowedOnAny(p protocol.Principal, host netip.Addr, op protocol.Operation, of protocol.ResourceType) bool
	IsSuperUser(protocol.Principal) bool
	CheckTrashed(name string, img *image.Image, t *image.Trashed, tellsWho bool) error
	CheckMerge(name string, img *image.Image, later []*image.Topic, tellsWho bool) error
}

// AllowAll is the authorizer of a broker without ACLs.
type AllowAll struct{}

func (AllowAll) EnforcesACLs() bool                                            { return false }
func (AllowAll) IsSuperUser(protocol.Principal) bool                           { return false }
func (AllowAll) CheckTrashed(string, *image.Image, *image.Trashed, bool) error { return nil }
func (AllowAll) CheckMerge(string, *image.Image, []*image.Topic, bool) error   { return nil }

func (AllowAll) AllowedFrom(protocol.Principal, netip.Addr, protocol.Operation, protocol.Resource) bool {
	return true
}

func (AllowAll) AllowedByACL(protocol.Principal, netip.Addr, protocol.Operation, protocol.Resource) bool {
	return true
}

func (AllowAll) AllowedOnAny(protocol.Principal, netip.Addr, protocol.Operation, protocol.ResourceType) bool {
	return true
}
