// Package kraft reads the metadata in the log directory of an Apache Kafka node in KRaft mode: topics,
// partitions, configs, ACLs, credentials, quotas and producer ids. Only offline tools such as
// `ottla import` use it, because ottla's own metadata has another format (controller/record).
//
// The folder __cluster_metadata-0 holds a log and snapshots (OFFSET-EPOCH.checkpoint), both made of ordinary batches. Each record's value is one metadata record:
//
//	uvarint  frame version   1
//	uvarint  kind            the record's API key
//	uvarint  version
//	…        fields          Kafka's flexible encoding: compact lengths, tagged fields at the end
//
// Of the kinds that say something about what is imported, the fields up to the last that matters are read.
// Nothing here starts a goroutine or writes. Start reading at Read.
package kraft
