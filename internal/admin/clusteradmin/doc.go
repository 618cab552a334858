// Package clusteradmin checks the health of a cluster, and operates its nodes, replicas and transactions.
//
//	cluster.go              nodes, roles and feature levels
//	quorum.go               the metadata quorum: its state, adding and removing voters, unregistering
//	layout.go               a snapshot of brokers, replicas and loads, on which the rest is computed
//	health*.go              findings about brokers and partitions, and waiting until there are none
//	health_quorum.go        whether the quorum has a leader, asked so that dead nodes cannot block it
//	replication*.go         changing a replication factor: the plan, starting it and waiting for it
//	doctor*.go              the checks of `ottla doctor`: cluster, nodes' reports, and a host without a node
//	balance.go              the balancing plan, and reassignments
//	drain.go                moving leaderships off a broker
//	decommission.go         the steps that remove a broker for good
//	node_states.go          each node with its vote, its drain and its replicas
//	reassignments.go        reassignments in progress, and cancelling them
//	txn*.go                 open and hanging transactions, the consumers that they block, and aborts
package clusteradmin
