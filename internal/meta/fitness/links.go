package fitness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/protocol"
)

// slowLink is the least round trip that is worth acting on.
const slowLink = 80 * time.Millisecond

// edge is a link as the broker at one end reports it.
type edge struct {
	from, to *member
	Latency
}

// network has the links between the members that have no other fault and are not new. Either would explain a bad link.
type network struct {
	members []*member
	edges   []edge
}

func newNetwork(members []*member) network {
	var n network
	byID := map[protocol.BrokerID]*member{}
	for _, m := range members {
		if m.finding == nil && !m.isNew {
			n.members, byID[m.ID] = append(n.members, m), m
		}
	}
	for _, from := range n.members {
		for _, l := range from.report.Links {
			// A link to an earlier process is broken because that has ended, which says nothing about this one.
			if to := byID[l.Peer]; to != nil && to != from && l.Epoch == to.Epoch {
				n.edges = append(n.edges, edge{from, to, l.Latency})
			}
		}
	}
	return n
}

func (e edge) isBroken() bool { return e.Latest >= stalled && e.Sustained >= slowLink }

// isBreaking includes the links that another sample or two will show as broken. Brokers do not sample at the same
// moment, and the first report must not decide who is to blame.
func (e edge) isBreaking() bool { return e.Latest >= stalled/2 }

func (e edge) cpuExcuse() time.Duration { return e.from.report.cpuExcuse() + e.to.report.cpuExcuse() }

func (e edge) touches(m *member) bool { return e.from == m || e.to == m }

// blameBrokenLinks returns few brokers without which no broken link is left. If that takes more than half of them,
// the fault is the network's, and it returns none.
func (n network) blameBrokenLinks(controller protocol.BrokerID) map[*member]*Mark {
	if !slices.ContainsFunc(n.edges, edge.isBroken) {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(n.edges), func(e edge) bool { return !e.isBreaking() })
	blamed, suspects := map[*member]*Mark{}, 0
	for ; len(left) > 0; suspects++ {
		suspect := mostSuspect(left, controller)
		if mark := markForLinks(suspect, left); mark != nil {
			blamed[suspect] = mark
		}
		left = slices.DeleteFunc(left, func(e edge) bool { return e.touches(suspect) })
	}
	if suspects > len(n.members)/2 {
		return nil
	}
	return blamed
}

// mostSuspect returns the broker that has lost the most peers. So a leader that all its followers have lost is the
// suspect, and they are not. Either end of a single cut link would do.
func mostSuspect(edges []edge, controller protocol.BrokerID) *member {
	lost, inbound := map[*member]map[*member]bool{}, map[*member]int{}
	note := func(m, peer *member) {
		if lost[m] == nil {
			lost[m] = map[*member]bool{}
		}
		lost[m][peer] = true
	}
	for _, e := range edges {
		note(e.from, e.to)
		note(e.to, e.from)
		inbound[e.to]++
	}
	return slices.MaxFunc(slices.Collect(maps.Keys(lost)), func(a, b *member) int {
		return cmp.Or(
			cmp.Compare(len(lost[a]), len(lost[b])),
			compareBool(a.Mark != nil, b.Mark != nil),
			cmp.Compare(inbound[a], inbound[b]),
			compareBool(a.ID != controller, b.ID != controller),
			cmp.Compare(a.ID, b.ID),
		)
	})
}

// markForLinks returns nil if none of the suspect's links is broken yet.
func markForLinks(suspect *member, edges []edge) *Mark {
	mark := &Mark{Cause: Unreachable}
	for _, e := range edges {
		if e.touches(suspect) && e.isBroken() {
			mark.Latency = max(mark.Latency, e.Latest)
		}
		if e.from == suspect {
			mark.Cause, mark.Unreached = LinkCut, append(mark.Unreached, e.to.ID)
		}
	}
	if mark.Latency == 0 {
		return nil
	}
	slices.Sort(mark.Unreached)
	return mark
}

// blameSlowLinks returns the brokers whose links to most others are much slower than the links among those.
func (n network) blameSlowLinks(s standard) map[*member]*Mark {
	if !slices.ContainsFunc(n.edges, func(e edge) bool { return e.Typical >= slowLink/2 }) {
		return nil
	}
	all := make([]time.Duration, len(n.edges))
	of := map[*member][]edge{}
	for i, e := range n.edges {
		all[i] = e.Typical
		of[e.from], of[e.to] = append(of[e.from], e), append(of[e.to], e)
	}
	slices.Sort(all)
	blamed := map[*member]*Mark{}
	for _, m := range n.members {
		others := all[:len(all)-len(of[m])] // if m is to blame, then its links are the slowest
		if len(others) == 0 {
			continue
		}
		mark := markForSlowLinks(m, of[m], others[len(others)/2], s)
		if mark != nil && (s == toReturn || !n.excuses(m, of[m])) {
			blamed[m] = mark
		}
	}
	return blamed
}

// isSlowToOnlyPeer reports whether a broker that is marked for its network has a single peer left, as during a
// restart, and a slow link to it. Only the mark then says what is usual.
func (n network) isSlowToOnlyPeer(m *member, s standard) bool {
	return len(n.members) <= 2 && slices.ContainsFunc(n.edges, func(e edge) bool {
		return e.touches(m) && s.standsOut(e.Latency, e.cpuExcuse(), slowLink, m.Mark.PeerLatency)
	})
}

func markForSlowLinks(m *member, edges []edge, usual time.Duration, s standard) *Mark {
	isSlow := map[*member]bool{} // by peer
	var latencies []time.Duration
	for _, e := range edges {
		peer := e.to
		if peer == m {
			peer = e.from
		}
		slow := s.standsOut(e.Latency, e.cpuExcuse(), slowLink, usual)
		if slow && !isSlow[peer] {
			latencies = append(latencies, e.Typical)
		}
		isSlow[peer] = isSlow[peer] || slow
	}
	if 2*len(latencies) <= len(isSlow)+1 { // of two equal halves of the cluster, neither is to blame
		return nil
	}
	return &Mark{Cause: NetworkSlow, Latency: median(latencies), PeerLatency: usual}
}

// excuses reports whether a broker has a reason for slow links: it has the most traffic by far, or its whole site is
// far away and there are not two other racks to keep the records.
func (n network) excuses(m *member, edges []edge) bool {
	var traffic int64
	otherRacks, sharesRack := map[string]bool{}, false
	for _, other := range n.members {
		if other == m {
			continue
		}
		traffic = max(traffic, other.report.Traffic)
		if other.Rack == m.Rack {
			sharesRack = true
		} else {
			otherRacks[other.Rack] = true
		}
	}
	isNear := func(e edge) bool { return e.to == m && e.from.Rack == m.Rack && e.Typical < slowLink/2 }
	isSiteFar := !sharesRack || slices.ContainsFunc(edges, isNear)
	return isBusier(m.report.Traffic, traffic, notableBytes) || (isSiteFar && len(otherRacks) < 2)
}

// compareBool puts false first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// maxNeighbors bounds the links that one broker measures.
const maxNeighbors = 32

// Neighbors returns the brokers whose links self measures: all others, or in a large cluster those nearest to it in
// the ring of ids, which must be in ascending order.
func Neighbors(ids []protocol.BrokerID, self protocol.BrokerID) []protocol.BrokerID {
	at, found := slices.BinarySearch(ids, self)
	if !found {
		return nil
	}
	ring := slices.Concat(ids[at+1:], ids[:at])
	if len(ring) > maxNeighbors {
		ring = slices.Delete(ring, maxNeighbors/2, len(ring)-maxNeighbors/2)
	}
	return ring
}
