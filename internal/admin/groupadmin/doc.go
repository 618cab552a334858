// Package groupadmin inspects and changes consumer groups and queues.
//
//	group*.go  members and lag of every type of group, why it rebalances, and offset resets
//	queue*.go  creating, describing and explaining queues, and redriving dead letters
package groupadmin
