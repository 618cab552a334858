package config

import (
	"errors"
	"strings"
)

// clusterID checks that an id fits meta.properties and the handshake between nodes.
func clusterID(value string) error {
	if len(value) > 64 || strings.Trim(value, nameCharacters) != "" || strings.Contains(value, ".") {
		return errors.New("a cluster id has at most 64 letters, digits, '-' and '_'")
	}
	return nil
}

// The metadata quorum and its log.
var quorumRows = []row{
	{"controller.quorum.voters", List, "", ReadOnly, applied, quorumVoters,
		"Fixed voters of the metadata quorum, as ID@HOST:PORT."},
	{"controller.quorum.bootstrap.servers", List, "", ReadOnly, applied, bootstrapServers,
		"Addresses at which a node looks for the metadata quorum, as HOST:PORT."},
	{"controller.listener.names", List, null, ReadOnly, applied, filled,
		"Listeners of the controller. Nodes reach the controllers through the first."},
	{"ottla.cluster.id", String, null, ReadOnly, applied, clusterID,
		"Id for a cluster that this node bootstraps; CLUSTER_ID sets it too. If it is not set, the id is random."},
	{"ottla.cluster.secret", Password, null, ReadOnly, applied, nil,
		"Secret with which the nodes authenticate each other, if neither --secret-file nor OTTLA_SECRET gives one."},
	{"ottla.cluster.secret.optional", Boolean, "false", ReadOnly, applied, nil,
		"Accepts nodes without the secret by the rules for a cluster that has none, while a secret is rolled out."},
	{"controller.quorum.append.linger.ms", Int, "25", ReadOnly, inert, atLeast(0),
		"How long the quorum's leader gathers records before it flushes them. Milliseconds."},
	{"controller.quorum.auto.join.enable", Boolean, "false", ReadOnly, inert, nil,
		"Makes a controller join the voters by itself."},
	{"controller.quorum.election.backoff.max.ms", Int, "1000", ReadOnly, inert, atLeast(0),
		"Longest pause after a failed election. Milliseconds."},
	{"controller.quorum.election.timeout.ms", Int, "1000", ReadOnly, inert, atLeast(0),
		"How long a candidate waits for votes before it starts a new election. Milliseconds."},
	{"controller.quorum.fetch.timeout.ms", Int, "2000", ReadOnly, inert, atLeast(0),
		"A voter that cannot reach the leader for this long stands for election. Milliseconds."},
	{"controller.quorum.fetch.max.bytes", Int, "1048576", ReadOnly, inert, atLeast(1),
		"Bytes of the metadata log asked for at a time."},
	{"controller.quorum.fetch.snapshot.max.bytes", Int, "1048576", ReadOnly, inert, atLeast(1),
		"Bytes of a metadata snapshot asked for at a time."},
	{"controller.quorum.request.timeout.ms", Int, "2000", ReadOnly, inert, atLeast(0),
		"How long a member of the quorum waits for an answer. Milliseconds."},
	{"controller.quorum.retry.backoff.ms", Int, "20", ReadOnly, inert, atLeast(0),
		"Pause before a failed request within the quorum is sent again. Milliseconds."},
	{"controller.quota.window.num", Int, "11", ReadOnly, applied, atLeast(1),
		"Samples kept for controller mutation quotas."},
	{"controller.quota.window.size.seconds", Int, "1", ReadOnly, applied, atLeast(1),
		"Length of one sample for controller mutation quotas. Seconds."},
	{"metadata.log.max.record.bytes.between.snapshots", Long, "20971520", ReadOnly, applied, atLeast(1),
		"Bytes of metadata records after which a new snapshot is made."},
	{"metadata.log.max.snapshot.interval.ms", Long, "3600000", ReadOnly, inert, atLeast(0),
		"Longest time between two snapshots while there are new records; 0 is no limit. Milliseconds."},
	{"metadata.log.segment.bytes", Int, "1073741824", ReadOnly, applied, atLeast(8388608),
		"Size at which a new segment of the metadata log begins. If it is not set, 64 MiB is used."},
	{"metadata.log.segment.ms", Long, "604800000", ReadOnly, inert, nil,
		"Age at which a new segment of the metadata log begins. Milliseconds."},
	{"metadata.max.idle.interval.ms", Int, "500", ReadOnly, inert, atLeast(0),
		"How often the active controller writes a record that changes nothing, so that followers can tell how far behind they are; 0 is never. Milliseconds."},
	{"metadata.max.retention.bytes", Long, "104857600", ReadOnly, inert, nil,
		"Bytes of metadata log and snapshots above which what an older snapshot covers is deleted."},
	{"metadata.max.retention.ms", Long, "604800000", ReadOnly, inert, nil,
		"Age at which metadata log and snapshots may be deleted when a newer snapshot covers them. Milliseconds."},
}
