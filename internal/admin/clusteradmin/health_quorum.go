package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
)

// A node's own metadata cannot show that the quorum is lost, since recording a failure takes a
// quorum. DescribeQuorum can: the leader answers it only after a majority has confirmed the
// leadership. So the check asks one node, and if no answer comes it asks every node, which tells a
// lost quorum from a node that is cut off.
const (
	seedTimeout = 5 * time.Second // for the first answer from any seed
	// An election takes about a second, so both rounds together outlast several.
	firstRoundTimeout  = 3 * time.Second
	secondRoundTimeout = 2 * time.Second
)

// probe is a client that sends its requests to a single node.
type probe struct {
	address  string
	client   *kgo.Client
	node     *kgo.Broker
	close    func() // may be called more than once
	isBroker bool
	// peers are the brokers that the node knows of, or the controllers if it is not a broker.
	peers   []kmsg.DescribeClusterResponseBroker
	isStale bool // it refuses most requests
}

// connect returns a probe for the node at address if it answers in time. The probe works until ctx
// ends or it is closed.
func connect(ctx context.Context, s admin.Seeds, address string, timeout time.Duration) (*probe, error) {
	// Only the client's own context interrupts a handshake with a frozen node.
	alive, abandon := context.WithCancel(ctx)
	cl, err := kgo.NewClient(slices.Concat(s.Options, []kgo.Opt{kgo.SeedBrokers(address), kgo.WithContext(alive)})...)
	if err != nil {
		abandon()
		return nil, err
	}
	p := &probe{address: address, client: cl, node: cl.SeedBrokers()[0], isBroker: true}
	p.close = sync.OnceFunc(func() {
		abandon()
		cl.Close()
	})
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := admin.DescribeEndpoints(ctx, p.node, admin.BrokerEndpoints)
	if errors.Is(err, kerr.MismatchedEndpointType) {
		p.isBroker = false
		resp, err = admin.DescribeEndpoints(ctx, p.node, admin.ControllerEndpoints)
	}
	p.peers = admin.AskIfStale(ctx, p.node, err)
	if p.peers != nil {
		p.isStale = true
		return p, nil // it still gives its report
	}
	if err != nil {
		p.close()
		return nil, err
	}
	p.peers = resp.Brokers
	return p, nil
}

// firstToAnswer tries all seeds at once. It returns the first broker that answers, or a controller
// if no broker does.
func firstToAnswer(ctx context.Context, s admin.Seeds) (*probe, error) {
	type result struct {
		seed  int
		probe *probe
		err   error
	}
	results := make(chan result, len(s.Addresses))
	cancels := make([]context.CancelFunc, len(s.Addresses))
	for i, address := range s.Addresses {
		var attempt context.Context
		attempt, cancels[i] = context.WithCancel(ctx)
		go func() {
			p, err := connect(attempt, s, address, seedTimeout)
			results <- result{i, p, err}
		}()
	}
	var best result
	cancelOthers := func() {
		for i, cancel := range cancels {
			if best.probe == nil || i != best.seed {
				cancel()
			}
		}
	}
	defer cancelOthers()
	var firstErr error
	for range s.Addresses {
		switch r := <-results; {
		case r.err != nil:
			firstErr = cmp.Or(firstErr, r.err)
		case best.probe != nil && (best.probe.isBroker || !r.probe.isBroker):
			r.probe.close()
		default:
			if best.probe != nil {
				best.probe.close()
			}
			if best = r; r.probe.isBroker {
				cancelOthers()
			}
		}
	}
	if best.probe == nil {
		return nil, fmt.Errorf("no broker answers at %s: %w; check the address, and note that a starting node serves "+
			"clients only once it has reached the metadata quorum",
			strings.Join(s.Addresses, ","), cmp.Or(ctx.Err(), firstErr, errors.New("no address given")))
	}
	return best.probe, nil
}

// errNoLeader means that a node answers but cannot get a confirmation from a quorum leader.
var errNoLeader = errors.New("no leader of the metadata quorum answers")

// askLeader has the node forward DescribeQuorum. It returns nil and no error for a cluster that
// has no metadata quorum, such as Apache Kafka with ZooKeeper.
func (p *probe) askLeader(ctx context.Context, timeout time.Duration) (*Quorum, error) {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	q, err := describeQuorum(bounded, p.node)
	switch {
	case err == nil || ctx.Err() != nil:
		return q, err
	case bounded.Err() != nil, errors.Is(err, kerr.RequestTimedOut), errors.Is(err, kerr.NotController),
		errors.Is(err, kerr.NotLeaderForPartition):
		return nil, errNoLeader
	}
	isDescribeQuorum := func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeQuorum.Int16() }
	v, versionsErr := admin.APIVersions(bounded, p.node)
	if versionsErr == nil && !slices.ContainsFunc(v.ApiKeys, isDescribeQuorum) {
		return nil, nil
	}
	return nil, err
}

// quorumCheck is the result of checkQuorum.
type quorumCheck struct {
	via      *probe  // a node that reaches the leader, for the caller to close; nil if none does
	state    *Quorum // nil if via is nil, or if the cluster has no metadata quorum
	findings []finding.Raised
}

// checkQuorum looks for a node that reaches the leader of the metadata quorum, starting with entry.
func checkQuorum(ctx context.Context, s admin.Seeds, entry *probe) (quorumCheck, error) {
	switch q, err := entry.askLeader(ctx, firstRoundTimeout); {
	case err == nil:
		return quorumCheck{via: entry, state: q}, nil
	case !errors.Is(err, errNoLeader):
		return quorumCheck{}, err
	}
	// The entry node is asked again, first in the list: an election may have ended meanwhile.
	nodes := []Node{{ID: -1, Address: entry.address}}
	for _, b := range entry.peers {
		nodes = append(nodes, Node{ID: b.NodeID, Address: admin.JoinHostPort(b.Host, b.Port)})
	}
	probes, states := askAll(ctx, s, nodes)
	var check quorumCheck
	var stalls []finding.Raised
	if !slices.ContainsFunc(states, func(q *Quorum) bool { return q != nil }) {
		stalls = stalledDisks(ctx, probes[1:])
	}
	var silent []string
	for i, p := range probes {
		if p == nil && nodes[i].ID >= 0 {
			silent = append(silent, fmt.Sprintf("node %d (%s)", nodes[i].ID, nodes[i].Address))
		}
		if check.via == nil && states[i] != nil {
			check.via, check.state = p, states[i]
		} else if p != nil {
			p.close()
		}
	}
	switch {
	case check.via == nil:
		return quorumCheck{findings: append([]finding.Raised{health.NoQuorum(silent)}, stalls...)}, ctx.Err()
	case states[0] == nil:
		check.findings = []finding.Raised{isolated(entry, check.state)}
	}
	return check, nil
}

// askAll asks all nodes for the quorum's leader at once. A node that does not answer has no probe,
// and one that reaches no leader has no state; the cause makes no difference to the findings.
func askAll(ctx context.Context, s admin.Seeds, nodes []Node) (probes []*probe, states []*Quorum) {
	probes, states = make([]*probe, len(nodes)), make([]*Quorum, len(nodes))
	async.Each(nodes, func(i int, n Node) {
		p, err := connect(ctx, s, n.Address, secondRoundTimeout)
		if err != nil {
			return
		}
		probes[i] = p
		if q, err := p.askLeader(ctx, secondRoundTimeout); err == nil {
			states[i] = q
		}
	})
	return probes, states
}

func isolated(entry *probe, q *Quorum) finding.Raised {
	f := finding.Isolated.At(finding.NoNode, "the node at %s cannot reach the leader of the metadata quorum (node %d), "+
		"although other nodes can. Its metadata is out of date", entry.address, q.Leader)
	for _, b := range entry.peers {
		if admin.JoinHostPort(b.Host, b.Port) == entry.address {
			f.Node = b.NodeID
		}
	}
	return f
}

// confirmSilentVoters asks again if a voter seems silent, because a new leader has not heard from every voter yet.
func confirmSilentVoters(ctx context.Context, r kmsg.Requestor, c *health.Cluster) error {
	if len(c.SilentVoters()) == 0 {
		return nil
	}
	if !retry.Sleep(ctx, admin.PollInterval) {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, firstRoundTimeout+secondRoundTimeout)
	defer cancel()
	q, err := describeQuorum(ctx, r)
	if err == nil {
		c.Quorum.Leader, c.Quorum.Voters = q.facts.Leader, q.facts.Voters
	}
	return err
}
