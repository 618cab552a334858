// Package health raises findings from the state that nodes report. It has no I/O.
//
// A broker calls it with its own state, when a client or a scrape asks for its findings. The client calls it only for
// what no broker has answered: Cluster, which also works with Apache Kafka, and the findings for all brokers.
//
// A new kind needs no code here. Its feature raises it directly; see feature.Feature.Findings.
//
//	cluster*.go  brokers, partitions, the quorum and planned work, by the metadata
//	node.go      one broker's disks and coordinators
//	logs.go      its corrupt and uncompacted replicas
//	storage*.go  its use of the object store, the backup and tables
//	queues.go    why a queue holds or keeps records, in words that `ottla queue explain` shares
//	mirrors.go   a mirror's status
package health
