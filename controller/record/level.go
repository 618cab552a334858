package record

// Feature is the feature whose finalized level says which records a cluster may write. Nodes tell at registration which levels they read; one that tells
// nothing reads MinLevel.
//
//	1  kinds 1 to 12
//	2  ControllerRegistration, ControllerUnregistration, NodeAssignment, in_controlled_shutdown
//	3  no other records, but partitions with more than one replica: builds of level 2 can neither follow nor be followed. (Those of level 1 are alone.)
//	4  TopicChange; adding, removing and unasked of Partition and PartitionChange; and transactions: builds of level 3 coordinate none, and do not keep what is undecided from consumers
//	5  ClientQuota
//	6  ACLs, SCRAM credentials, delegation tokens, and Config records of groups and client metrics
//	7  access keys; mirrors; tables; tiered and diskless topics: earlier builds would take a local log for the whole
//	   partition; and the schema registry: they would neither protect its topic nor check records
//	8  the trash, and what protects the last copy of a record in the object store; FORMAT.md lists it
//	9  the mark of a broker that has stepped aside
//	10 the defaults that are safer than Kafka's, where all nodes must agree on them, and teams; FORMAT.md lists them
const Feature = "ottla.metadata"

// Transactions is Kafka's feature of transactions. Producers go by its level: with 2 partitions are added as they are written to, and each transaction has an epoch of its own (KIP-890).
const Transactions = "transaction.version"

// The levels of Feature that have a meaning elsewhere, and the highest of Transactions.
const (
	LevelOfTransactions int16 = 4
	MaxTransactions     int16 = 2
)

// The levels that this build reads and writes.
const (
	MinLevel int16 = 1
	MaxLevel int16 = 10
)

// LevelOfPreviousRelease is the level that a node must support to run beside this build. Its data may have any level.
const LevelOfPreviousRelease int16 = 9

// The levels of Feature from which a cluster can store ACLs, SCRAM credentials and delegation
// tokens, the configs of groups, and client metrics subscriptions.
const (
	LevelOfSecurity      int16 = 6
	LevelOfGroupConfigs  int16 = 6
	levelOfClientMetrics int16 = 6
)

// LevelOfTiering is the level of Feature from which a cluster can use an object store.
const LevelOfTiering int16 = 7

// LevelOfRegistry is the level of Feature from which a cluster can store schemas and check records against them.
const LevelOfRegistry int16 = 7

// Kafka's codes of the config resources that need a level above MinLevel.
const (
	clientMetricsResource = 16
	groupResource         = 32
)

// Level is the lowest level of Feature at which r may be written.
func Level(r *Record) int16 {
	switch k := r.Kind.(type) {
	case *Record_ControllerRegistration, *Record_ControllerUnregistration, *Record_NodeAssignment:
		return 2
	case *Record_BrokerRegistration:
		if k.BrokerRegistration.UnfitCause != 0 {
			return LevelOfFitness
		}
		if k.BrokerRegistration.CutOff {
			return LevelOfCustody
		}
		if k.BrokerRegistration.InControlledShutdown {
			return 2
		}
	case *Record_BrokerFencing:
		if k.BrokerFencing.InControlledShutdown {
			return 2
		}
	case *Record_TopicChange:
		return 4
	case *Record_ClientQuota:
		return 5
	case *Record_Mirror, *Record_MirrorProperty, *Record_MirrorRemoval,
		*Record_MirrorTopic, *Record_MirrorPartition, *Record_MirrorEnd:
		return LevelOfMirrors
	case *Record_Table:
		if k.Table.UpsertMode != "" {
			return LevelOfCustody
		}
		return LevelOfTables
	case *Record_TableRemoval:
		return LevelOfTables
	case *Record_TopicRename:
		return LevelOfUndo
	case *Record_Topic:
		if k.Topic.Trashed != nil {
			return LevelOfUndo
		}
		if k.Topic.FromMirror {
			return LevelOfMirrors
		}
	case *Record_AccessControlEntry:
		if k.AccessControlEntry.Mirror != "" {
			return LevelOfMirrors
		}
		return LevelOfSecurity
	case *Record_ScramCredential, *Record_ScramCredentialRemoval,
		*Record_DelegationToken, *Record_DelegationTokenRemoval:
		return LevelOfSecurity
	case *Record_AccessKey, *Record_AccessKeyRemoval:
		return LevelOfLeases
	case *Record_Config:
		switch k.Config.ResourceType {
		case groupResource:
			return LevelOfGroupConfigs
		case clientMetricsResource:
			return levelOfClientMetrics
		}
	case *Record_Partition:
		if len(k.Partition.Adding)+len(k.Partition.Removing) > 0 {
			return 4
		}
	case *Record_PartitionChange:
		if k.PartitionChange.Adding != nil || k.PartitionChange.Removing != nil {
			return 4
		}
	}
	return MinLevel
}

// LevelOfLeases is the level of Feature from which a cluster can serve queues through the SQS API and by push, and
// keep records until its queues have finished them.
const LevelOfLeases int16 = 7

// LevelOfMirrors is the level of Feature from which a cluster can mirror another one.
const LevelOfMirrors int16 = 7

// LevelOfTables is the level of Feature from which topics can have Iceberg tables.
const LevelOfTables int16 = 7

// LevelOfDiskless is the level of Feature from which logs can hold pointers into shared objects.
const LevelOfDiskless int16 = 7

// LevelOfCustody is the level of Feature from which a cluster writes what keeps operators from losing the records
// in its object store.
const LevelOfCustody int16 = 8

// LevelOfUndo is the level of Feature from which a cluster can have a trash and a continuous backup.
const LevelOfUndo int16 = 8

// LevelOfLifetimes is the level of Feature from which the backup has an index of its topics, and a restored cluster
// records its moment.
const LevelOfLifetimes int16 = 9

// LevelOfUsableRestores is the level of Feature from which a restored topic gets its positions and schemas.
const LevelOfUsableRestores int16 = 9

// LevelOfPartialMoments is the level of Feature from which a moment of the backup can lack records: those of a
// partition that was unavailable, and of a topic that is excluded or was purged.
const LevelOfPartialMoments int16 = 9

// LevelOfFitness is the level of Feature from which brokers measure themselves, and a sick one steps aside.
const LevelOfFitness int16 = 9

// LevelOfSwaps is the level of Feature from which a restored topic can take the place of a live one.
const LevelOfSwaps int16 = 9

// LevelOfPins is the level of Feature from which an explicit placement keeps the balancer from its own topic only.
const LevelOfPins int16 = 9

// LevelOfOffsetExpiry is the level of Feature from which a set offsets.retention.minutes also expires usable offsets.
const LevelOfOffsetExpiry int16 = 9

// LevelOfKafka3Configs is the level of Feature from which a topic can have the configs that Kafka 4 refuses.
const LevelOfKafka3Configs int16 = 9

// LevelOfWidening is the level of Feature from which a table can follow JSON, and widen columns by rewriting its files.
const LevelOfWidening int16 = 9

// LevelOfRESTKeys is the level of Feature from which the REST API stores a JSON key as Confluent's proxy spells it.
const LevelOfRESTKeys int16 = 9

// LevelOfSafeDefaults is the level of Feature from which a cluster applies the defaults that all nodes must agree on,
// and writes the formats that they need.
const LevelOfSafeDefaults int16 = 10

// LevelOfTeams is the level of Feature from which a cluster has teams, groups of users and rules for topics.
const LevelOfTeams int16 = 10

// LevelOfRepartitions lets a swap hold a copy with another number of partitions.
const LevelOfRepartitions int16 = 10
