// Package quorum is one node's part in the metadata quorum, as a state machine. Requests, Raft messages and the time go
// in. Images, messages, replies and the next deadline come out. It has no goroutine, clock or connection, and one
// goroutine calls all of its methods: that of controller.Run, or the simulator's.
//
// Machine joins three parts:
//
//	raftDriver     feeds etcd's raft, and stores what it asks for     driver.go, apply.go
//	proposalQueue  holds a request from Submit until its reply        queue.go, propose.go
//	voterChanges   changes the voters and learners, one at a time     voter_*.go
//
// Ready writes the Raft log and waits for the disk. A message leaves only when the term, vote and entries that it
// refers to are durable. A reply leaves only when its records are durable on a majority and applied here.
//
// Start reading at Machine.Ready.
package quorum
