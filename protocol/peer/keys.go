package peer

// Keys of the calls between nodes.
const (
	// KeyHello proves to both sides that the other knows the cluster's secret. The only one that is answered before that.
	KeyHello int16 = 10_000
	// KeyRaft brings raft's messages. One way: it has no reply.
	KeyRaft int16 = 10_001
	// KeyForward has the leader of the metadata quorum decide a request for another node.
	KeyForward int16 = 10_002
	// KeyJoin asks for a node id in the cluster, and where its nodes are.
	KeyJoin int16 = 10_003
	// KeyCommitted asks what the metadata quorum has committed by now.
	KeyCommitted int16 = 10_004
	// KeyReplicate asks the leader of partitions for their records.
	KeyReplicate int16 = 10_005
	// KeyPointers brings the pointer batches of diskless topics to their leaders, and the replies. One way.
	KeyPointers int16 = 10_006
	// KeyCatalog brings a request to the catalog of tiered storage.
	KeyCatalog int16 = 10_007
	// KeyRegistry brings a request to the coordinator of the schema registry.
	KeyRegistry int16 = 10_008
	// KeyLease and KeySend bring the calls of the SQS API to the leaders of partitions, and their replies. One way.
	KeyLease int16 = 10_009
	KeySend  int16 = 10_010
	// KeyShareGroups asks a group coordinator which share groups consume some topics.
	KeyShareGroups int16 = 10_011
	// KeyMirror brings calls about a mirror to the other brokers, and their replies. One way.
	KeyMirror int16 = 10_012
	// KeyTables brings calls about Iceberg tables to the other brokers, and their replies. One way.
	KeyTables int16 = 10_013
	// KeySweep asks brokers which shared objects they refer to, and brings their replies. One way.
	KeySweep int16 = 10_014
	// KeyZones brings what a zone's replica forwards to the leaders of diskless partitions, and the replies. One way.
	KeyZones int16 = 10_015
	// KeyRepair brings calls about missing or corrupt objects to the other brokers, and their replies. One way.
	KeyRepair int16 = 10_016
	// KeyBackup brings the calls of the backup's coordinator to the leaders, and their replies. One way.
	KeyBackup int16 = 10_017
	// KeyPing measures the round trip to another broker, and asks how its metadata shows the caller.
	KeyPing int16 = 10_018
	// KeySwap brings the calls of a restore in place of a live topic to the other brokers, and their replies. One way.
	KeySwap int16 = 10_019
	// KeyPositions brings the positions in a restored topic to the group coordinators, and their replies. One way.
	KeyPositions int16 = 10_020
	// KeyInstances brings REST requests to the broker that has their consumer instance, and the replies. One way.
	KeyInstances int16 = 10_021

	// FirstKey is where the range of our own begins; KeysEnd is one past the last of its consecutive keys.
	FirstKey = KeyHello
	KeysEnd  = KeyReplicate + 1
)

// Largest frames, in bytes without the four of the length.
const (
	// MaxHelloFrame holds before a connection's Hello was right, whatever the key.
	MaxHelloFrame = 64 << 10
	// MaxRaftFrame holds several messages of raft, or a chunk of what is larger.
	MaxRaftFrame = 4 << 20
	// MaxForwardFrame is a client's largest administrative request, and what stands around it.
	MaxForwardFrame = 5 << 20
	MaxJoinFrame    = 64 << 10
	// MaxCommittedFrame holds a header: there is no body.
	MaxCommittedFrame = 4 << 10
	// MaxReplicateFrame holds a follower's requests for some ten thousand partitions.
	MaxReplicateFrame = 1 << 20
	// MaxCatalogFrame holds a request that names as many objects as the catalog accepts.
	MaxCatalogFrame = 1 << 20
)

// KeyVersions is the range of versions of one key.
type KeyVersions struct{ Key, Min, Max int16 }

// Versions is what this build speaks, by key.
func Versions() []KeyVersions {
	return []KeyVersions{
		{KeyHello, 0, ActAsVersion}, {KeyRaft, 0, 0}, {KeyForward, 0, 0}, {KeyJoin, 0, 0}, {KeyCommitted, 0, 0},
		{KeyReplicate, MinReplicateVersion, AgeReplicateVersion},
		{KeyPointers, 0, 0}, {KeyCatalog, 0, 0}, {KeyRegistry, 0, 0},
		{KeyLease, 0, 0}, {KeySend, 0, 0}, {KeyShareGroups, 0, 0}, {KeyMirror, 0, 0}, {KeyTables, 0, 0},
		{KeySweep, 0, 0}, {KeyZones, 0, 0}, {KeyRepair, 0, 0}, {KeyBackup, 0, 0}, {KeyPing, 0, 0},
		{KeySwap, 0, 0}, {KeyPositions, 0, 0}, {KeyInstances, 0, 0},
	}
}

// Highest is the highest version of a key that both sides speak, false if there is none.
func Highest(theirs []KeyVersions, key int16) (int16, bool) {
	for _, ours := range Versions() {
		for _, t := range theirs {
			if ours.Key == key && t.Key == key {
				v := min(ours.Max, t.Max)
				return v, v >= ours.Min && v >= t.Min
			}
		}
	}
	return 0, false
}
