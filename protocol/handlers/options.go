package handlers

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/usage"
	"ottla/internal/ingest/intake"
	"ottla/internal/ingest/produce"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/quota"
	"ottla/protocol/sasl"
	"ottla/protocol/session"
	"ottla/protocol/telemetry"
)

// Options are the parts of the node that the handlers call.
type Options struct {
	Broker      protocol.BrokerID // this node
	Roles       protocol.Roles    // zero: a broker. A controller-only node serves other keys, and has no Partitions
	Partitions  Partitions
	Controller  Controller
	ProducerIDs ProducerIDs
	LogDirs     LogDirs
	Nodes       *Nodes   // nil: the node answers no other node
	Metadata    Metadata // nil: the node is not in the quorum, and nobody fetches the metadata log from it
	Purgatory   *purgatory.Purgatory
	Sessions    *session.Cache
	Quotas      *quota.Keeper // nil: one with Kafka's default windows
	Logger      *slog.Logger
	// OutOfContact returns how long the node has been without a leader of the metadata quorum, or 0.
	// With nil, protocol.ContactTag is ignored.
	OutOfContact func() time.Duration

	NodeConfig
	Security
	Coordinators
	Features
}

// NodeConfig is what the handlers know of this node's own configuration.
type NodeConfig struct {
	// Settings returns the broker's current configs, without topic overrides. They are never older than Controller.Image.
	Settings func() config.Values
	// Concealed has the names of the static configs that a config provider has resolved.
	Concealed map[string]string
	// Listeners are this node's listeners; nil: it has one, in plaintext, with an advertised address.
	Listeners []Listener
	// ControllerListeners is controller.listener.names.
	ControllerListeners []string
	// NodeListener names the listener that is reserved for calls from node to node; "" if there is none.
	NodeListener string
}

// Security is authentication, authorization and auditing.
type Security struct {
	Authorizer Authorizer
	Owners     Owners     // nil without ACLs
	Audit      *audit.Log // nil: nothing is audited
	// Logins has the mechanisms of each listener that requires a login.
	Logins sasl.Servers
	// CheckStores returns why this node must not have the dynamic broker configs after, in which the
	// request has set or deleted the key store and trust store settings touched; nil: it has no stores.
	CheckStores func(after map[string]string, touched []string) error
	// AcceptStores follows a CheckStores that has passed, unless the request only validates.
	AcceptStores func(after map[string]string, touched []string)
	// WithoutIgnoredStores removes the dynamic store configs that this node does not apply; nil: it applies all.
	WithoutIgnoredStores func(config.Values) config.Values
}

// Coordinators are the group, share and transaction coordinators.
type Coordinators struct {
	Groups Groups // nil: this broker coordinates none, and serves none of their keys
	// ShareGroupsIn returns the share groups of each topic that one partition of __consumer_offsets has. It waits
	// for that partition's coordinator until ctx ends. It is nil on a node that is no broker.
	ShareGroupsIn func(ctx context.Context, shard int32, topics []string) (map[string][]string, error)
	// GroupDeleter takes DeleteGroups in place of Groups, under the same rules. It may be nil.
	GroupDeleter interface {
		Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response))
	}
	// Explainer answers AskExplanation in DescribeGroups; nil: the tagged field is ignored.
	Explainer GroupExplainer
	// Shares is nil on a node that serves neither ShareFetch nor ShareAcknowledge.
	Shares Shares
	// Transactions are nil on a broker that coordinates none, and serves none of their keys.
	Transactions Transactions
}

// Features are the parts beyond a plain broker. Each may be nil.
type Features struct {
	// NewRecordCheck is called once for a Produce request to topics that check schemas. Nil: nothing is checked.
	NewRecordCheck func() RecordCheck
	// Accesses counts who uses the topics of teams.
	Accesses *usage.Accesses
	// Telemetry keeps the metrics that clients push; nil: their keys are not served.
	Telemetry *telemetry.Manager
	// Report returns the value of protocol.ReportTag. It must not name the resources for which mayDescribe is false.
	Report func(history bool, mayDescribe func(protocol.Resource) bool) ([]byte, error)
	// Inquiries answer further tagged fields of DescribeCluster, by tag. Each of ottla's has a row in private.Table.
	Inquiries map[uint32]Inquiry
	// Storage is the broker's tiered storage; nil: its tagged fields are ignored.
	Storage Storage
	// ForeseeTrash answers trash.Foresee. It may wait for a disk. With nil, the answer is empty.
	ForeseeTrash func(trash.Request) trash.Answer
	// RestoreTopic answers a caller who has the rights on both names. It returns at once, and calls done once.
	// With nil, topicrestore.Tag is ignored.
	RestoreTopic func(by topicrestore.Caller, req topicrestore.Request, done func(topicrestore.Response, error))
	// RestoreSchemas answers topicrestore.SchemasTag. It is set together with RestoreTopic.
	RestoreSchemas func(topicrestore.Caller, audit.Client, topicrestore.SchemasRequest,
		func(topicrestore.SchemasAnswer, error))
	// ListBackup is the same for topicrestore.BackupTag. It lists the topics whose names are wanted. It gives up
	// after wait, if that is positive.
	ListBackup func(by topicrestore.Caller, wanted func(name string) bool, wait time.Duration,
		done func(topicrestore.Listing, error))
	// Mirrors answers the tools about mirrors; nil: their tags are ignored.
	Mirrors Mirrors
	// ProduceMirrored takes a batch for a mirrored topic, or says why not; nil: the log refuses the batch.
	ProduceMirrored func(produce.Request) error
	// Redirector takes the refused batches with acks=0 of a topic that has just been replaced; nil: they are lost.
	Redirector Redirector
	// Diskless takes the batches of diskless topics; nil: they are appended like others.
	Diskless intake.Writer
	// AskLeader calls another broker's Handlers.AnswerZoneReplica; nil: a zone's replica forwards nothing.
	AskLeader func(ctx context.Context, leader protocol.BrokerID, request []byte) ([]byte, error)
	// Registry is the schema registry; nil: protocol.RegistryTag is ignored.
	Registry Registry
}
