// Package admin inspects and changes a cluster through the Kafka protocol. It holds the logic that
// the command line and the web console share: its functions return data and print nothing.
//
// The package is an ordinary client (franz-go) and keeps no state. Long operations such as a
// decommission record their goal in the cluster's configs and the controller does the work, so a
// caller that was interrupted can call the same function again.
//
// Each subject has a subpackage. This package has what they share:
//
//	reports.go    the nodes' reports on their hosts, and the cluster's last hour
//	inquiries.go  the last hour of a topic, group or queue, and the connected clients
//	position.go   start, end, an offset or a time, as the offsets of a topic
//	tagged.go     requests that travel as JSON in a tagged field
//	outage.go     what is known of an outage, and socket errors in plain words
//	watch*.go     how one command or page finds an outage, and keeps its requests from waiting on it
//	stale.go      how to get past a broker that refuses clients because its metadata is stale
//	denied.go     the ACL that a refused operation needs
//	duration.go   durations with days, in flags and in the values of configs
//	errors.go     Kafka's error codes with their cause and the next step
//	phrases.go    lists, counts and sizes in messages
//	requests.go   requests that several subjects send
package admin
