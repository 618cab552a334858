// Package admin inspects and changes a cluster through the Kafka protocol. It holds the logic that
// the command line and the web console share: its functions return data and print nothing.
//
// The package is an ordinary client (franz-go) and keeps no state. Long operations such as a
// decommission record their goal in the cluster's configs and the controller does the work, so a
// caller that was interrupted can call the same function again.
//
//	cluster.go        nodes, roles and feature levels
//	quorum.go         the metadata quorum: its state, adding and removing voters, unregistering
//	layout.go         a snapshot of brokers, replicas and loads, on which the rest is computed
//	health.go         findings about brokers and partitions, and waiting until there are none
//	health_quorum.go  whether the quorum has a leader, asked so that dead nodes cannot block it
//	health_copy.go    replicas that are catching up, with an estimate of the time left
//	health_work.go    the controller's planned work, and why it waits
//	health_coordinators.go  coordinators that cannot load, and failing dead letters
//	health_logs.go    corrupt replicas and failed compactions
//	health_mirrors.go mirrors that have stopped, fail or lag
//	health_secrets.go stored secrets that a broker cannot decrypt
//	reports.go        the nodes' reports on their hosts, and the cluster's last hour
//	inquiries.go      the last hour of a topic, group or queue, and the connected clients
//	replication*.go   changing a replication factor: the plan, starting it and waiting for it
//	trim.go           deleting the oldest records of a topic
//	doctor*.go        the checks of `ottla doctor`: cluster, nodes' reports, and a host without a node
//	balance.go        the balancing plan, and reassignments
//	drain.go          moving leaderships off a broker
//	decommission.go   the steps that remove a broker for good
//	node_states.go    each node with its vote, its drain and its replicas
//	reassignments.go  reassignments in progress, and cancelling them
//	group*.go         members and lag of every type of group, why it rebalances, and offset resets
//	position.go       start, end, an offset or a time, as the offsets of a topic
//	queue*.go         creating, describing and explaining queues, and redriving dead letters
//	txn*.go           open and hanging transactions, the consumers that they block, and aborts
//	mirror*.go        mirrors: requests, their status in words, and waiting until one has caught up
//	tagged.go         requests that travel as JSON in a tagged field
//	user.go, acl.go, quota.go  SCRAM users, ACLs and client quotas
//	outage.go         what is known of an outage, and socket errors in plain words
//	watch*.go         how one command or page finds an outage, and keeps its requests from waiting on it
//	acl_check.go      ACLs that would not do what their author means
//	denied.go         the ACL that a refused operation needs
//	duration.go       durations with days, in flags and in the values of configs
//	errors.go         Kafka's error codes with their cause and the next step
//	phrases.go        lists, counts and sizes in messages
package admin
