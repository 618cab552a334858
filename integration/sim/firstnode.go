package sim

import (
	"errors"
	"fmt"
	"time"

	"ottla/internal/base/bootstrap"
	"ottla/protocol"
)

// firstNode is the node that has bootstrapped a cluster without --join, back with an empty disk.
type firstNode struct {
	*forming
	members   string // the id of the cluster that has the data
	hasSecret bool
	secured   bool // clients need credentials, which the members have and a stranger lacks

	listening    bool
	exited       bool // it has found the members before it bootstrapped
	cluster      string
	bootstrapped time.Duration
	restarted    bool
	writesFrom   time.Duration
	writes       int  // acknowledged
	refusing     bool // kept in its metadata, so a restart does not end it
	shown        bool // the members have shown, in a way that it can trust, that its id is theirs
}

// returnEmpty plays the first node's return: warm, while the members run, or cold, before they start.
func (f *forming) returnEmpty() {
	n := &firstNode{forming: f, members: f.newCluster(), hasSecret: f.chance(0.5), secured: f.chance(0.5)}
	cold, back := f.chance(0.5), f.upTo(time.Second)
	f.after(back, n.start)
	membersBack := time.Duration(0)
	if cold {
		f.cover.FirstNodeColdReturns++
		membersBack = back + swarm{f.dice}.duration(100*time.Millisecond, 2*bootstrap.NewFor)
		f.after(back+f.upTo(membersBack), n.strangerCalls)
		if f.chance(0.3) {
			f.after(back+f.upTo(2*membersBack), func() { n.restarted = n.cluster != "" })
		}
	} else {
		f.cover.FirstNodeWarmReturns++
		f.drop = 0 // a node that the members cannot reach is in the cold case
	}
	f.after(membersBack, n.startMembers)
	for range 4 {
		f.after(back+f.upTo(membersBack+time.Millisecond), func() { n.write(cold) })
		f.after(back+membersBack+f.upTo(3*time.Second), func() { n.write(cold) })
	}
	f.runUntil(back+membersBack+4*time.Second, func() bool { return false })
}

func (n *firstNode) start() {
	n.say("the first node starts empty; with the secret: %t", n.hasSecret)
	p := bootstrap.Precautions(true, n.hasSecret)
	n.listening, n.writesFrom = true, n.now+p.HoldWrites
	n.after(p.Listen, func() {
		if !n.exited {
			n.cluster, n.bootstrapped = n.newCluster(), n.now
			n.say("the first node bootstraps %s", n.cluster)
		}
	})
}

func (n *firstNode) startMembers() {
	n.say("the members start")
	if n.cluster != "" && !bootstrap.StartsBesideOtherCluster(true) {
		n.fail(errors.New("NodesWithDataStart: the members refuse to start beside the first node's new cluster"))
	}
	n.membersCall()
}

// membersCall dials the first node's address, often while the port is closed.
func (n *firstNode) membersCall() {
	n.after(n.upTo(n.delay), func() {
		pause := time.Second
		switch {
		case n.chance(n.drop):
		case !n.listening:
			pause = bootstrap.ClaimInterval
		case n.cluster == "" && n.hasSecret:
			n.say("the first node finds that it is expected, and exits")
			n.exited = true
			return
		case n.cluster != "":
			n.shown = n.shown || n.hasSecret || n.writes == 0
			n.claim(bootstrap.Claim{ClusterID: n.members, Node: 1, AtAddress: true, Proved: n.hasSecret, Privileged: true})
		}
		n.after(pause, n.membersCall)
	})
}

// strangerCalls forges a claim. That may have an effect only where the stranger could stop the writes
// anyway, and even there not on a node that was given a secret or has been in service for long.
func (n *firstNode) strangerCalls() {
	inService := n.writes > 0 && (n.restarted || n.now-n.bootstrapped >= bootstrap.NewFor)
	if n.cluster == "" || n.refusing || !n.secured && !n.hasSecret && !inService {
		return
	}
	n.cover.ForgedClaims++
	n.claim(bootstrap.Claim{ClusterID: "forged", Node: protocol.BrokerID(n.dice.IntN(3)), AtAddress: true, Privileged: !n.secured})
	if n.refusing {
		n.fail(errors.New("StrangersStopNoNode: a forged claim has stopped the writes"))
	}
}

func (n *firstNode) claim(c bootstrap.Claim) {
	verdict := bootstrap.Judge(bootstrap.Standing{
		ClusterID: n.cluster, Node: 1, Alone: true, Unused: n.writes == 0, GeneratedSecret: !n.hasSecret,
		New: !n.restarted && n.now-n.bootstrapped < bootstrap.NewFor,
	}, c)
	if verdict == bootstrap.RefuseWrites && !n.refusing {
		n.say("the first node refuses writes, for %s", c.ClusterID)
		n.cover.SecondClustersStopped++
		n.refusing = true
	}
}

// write is a client's write to the first node. In the warm case none may be acknowledged.
func (n *firstNode) write(cold bool) {
	switch {
	case n.now < n.writesFrom:
		n.at(n.writesFrom, func() { n.write(cold) })
	case n.cluster == "" || n.refusing:
	case !cold || n.shown:
		n.fail(fmt.Errorf("SecondClustersTakeNoWrites: %s has acknowledged a write beside %s", n.cluster, n.members))
	default:
		n.writes++
	}
}
