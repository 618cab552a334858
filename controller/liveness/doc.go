// Package liveness knows which brokers are alive, as the active controller sees it.
//
// None of its state is replicated, so a new active controller gives every broker a full session. It has no clock,
// goroutine or I/O: package quorum drives it, and fences the brokers that expire (decide.Fence). Decisions query it
// through decide.Sessions.
package liveness
