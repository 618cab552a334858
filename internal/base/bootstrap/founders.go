// Package bootstrap decides whether a node may bootstrap a cluster, and what it does when it turns out
// to have bootstrapped a second one. It has no I/O, clock or lock: controller/membership and the
// simulator both run it. The reasoning is in controller/membership/DESIGN.md.
package bootstrap

import (
	"bytes"
	"errors"
	"slices"

	"ottla/controller/sabotage"
	"ottla/protocol"
)

// Answer is what a node has found at one address of its --join list.
type Answer struct {
	Reached bool
	// Own says that the node advertises this address. It counts even if the node cannot dial it.
	Own       bool
	ClusterID string
	protocol.Node
}

func (a Answer) isEmptyController() bool {
	return a.Reached && a.ClusterID == "" && a.ID == protocol.NoBroker && a.Roles&protocol.RoleController != 0
}

// Why a node does not bootstrap a cluster with the nodes of its list.
var (
	errNotAllEmpty = errors.New("not every --join address answers as a different, empty controller")
	ErrNotListed   = errors.New("no --join address leads to this node, so it only joins: " +
		"a node that is to bootstrap the cluster needs its own address in the list")
	errNotFirst = errors.New("another node of the list bootstraps the cluster")
)

// Founders returns the nodes with which the empty controller self bootstraps a cluster, itself among
// them. answers has one entry for each address of the list.
//
// Every address must lead to a different empty controller, and one of them to self. So all nodes with
// the same list see the same founders, and only the one with the lowest directory id goes on.
func Founders(self protocol.Node, expect int, answers []Answer) ([]protocol.Node, error) {
	var founders []protocol.Node
	add := func(n protocol.Node) {
		if !contains(founders, n.Directory) {
			founders = append(founders, n)
		}
	}
	if sabotage.On(sabotage.UnlistedNodeBootstraps) {
		add(self)
	}
	unreached := false
	for _, a := range answers {
		switch {
		case a.ClusterID != "":
			return nil, errNotAllEmpty
		case a.isEmptyController():
			add(a.Node)
		case a.Own && !a.Reached:
			add(self)
		default:
			unreached = true
		}
	}
	switch {
	case !contains(founders, self.Directory) && !unreached:
		return nil, ErrNotListed
	case !contains(founders, self.Directory), len(founders) != expect:
		return nil, errNotAllEmpty
	}
	for _, n := range founders {
		if bytes.Compare(n.Directory[:], self.Directory[:]) < 0 {
			return nil, errNotFirst
		}
	}
	return founders, nil
}

// Confirmed reports whether all other founders are still empty. The node must announce its new cluster
// id before it collects these answers: of two nodes that try at once, one then sees the other.
func Confirmed(self protocol.Node, founders []protocol.Node, answers []Answer) bool {
	for _, n := range founders {
		stillEmpty := func(a Answer) bool { return a.isEmptyController() && a.Directory == n.Directory }
		if n.Directory != self.Directory && !slices.ContainsFunc(answers, stillEmpty) {
			return false
		}
	}
	return true
}

func contains(nodes []protocol.Node, directory protocol.DirectoryID) bool {
	return slices.ContainsFunc(nodes, func(n protocol.Node) bool { return n.Directory == directory })
}
