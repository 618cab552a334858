package recovery

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/listener"
	"ottla/protocol/listener/certs"
	"ottla/protocol/peer"
)

// probeTimeout bounds the questions to one address.
const probeTimeout = 3 * time.Second

// presence is what runs at an address. A higher value is a stronger reason not to recover.
type presence int

const (
	absent    presence = iota
	listening          // something that is not the expected node
	secured            // something that wants credentials which the command does not have
	running            // the expected controller
	leading            // the active controller of the survivor's cluster
	recovered          // a node of a cluster that has replaced the survivor's
)

// answer is what a probe has found.
type answer struct {
	presence
	address string
	node    peer.Identity
}

// prober asks the nodes in the survivor's metadata whether their quorum is lost. It changes nothing.
type prober struct {
	dial      client.DialFunc
	secret    peer.Secret
	clusterID string
}

// probeOthers sets Report.Objection and LostNode.Listening. It also asks at the survivor's own address,
// where the original runs if the directories are a copy.
func (n *node) probeOthers(dial client.DialFunc, h *history, report *Report) error {
	img := h.last()
	p := prober{dial: dial, clusterID: img.ClusterID()}
	text, err := checkpoint.ReadSecret(n.fs, n.dirs[0].path)
	if err == nil {
		p.secret, err = peer.ParseSecret(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot read the cluster secret: %w", err)
	}
	endpoints := map[protocol.BrokerID][]image.Endpoint{}
	for _, b := range img.Brokers() {
		endpoints[b.ID] = b.Endpoints
	}
	for _, c := range img.Controllers() {
		endpoints[c.ID] = c.Endpoints
	}
	var (
		asking  sync.WaitGroup
		mu      sync.Mutex
		answers = map[protocol.BrokerID]answer{}
	)
	for id, list := range endpoints {
		for _, e := range list[:min(1, len(list))] { // the one that other nodes dial
			asking.Go(func() {
				a := p.probe(e, img.Controller(id))
				mu.Lock()
				defer mu.Unlock()
				answers[id] = a
			})
		}
	}
	asking.Wait()
	for i, lost := range report.LostNodes {
		report.LostNodes[i].Listening = answers[lost.ID].presence > absent
	}
	report.Objection = objection(h, answers)
	return nil
}

// objection says why the quorum does not seem to be lost, or returns "".
func objection(h *history, answers map[protocol.BrokerID]answer) string {
	var strongest answer
	for _, a := range answers {
		if a.presence > strongest.presence {
			strongest = a
		}
	}
	switch strongest.presence {
	case recovered:
		return fmt.Sprintf("the cluster has been recovered already, and two recoveries cannot be merged: to join "+
			"it, add --join %s --cluster-id %s", strongest.address, strongest.node.ClusterID)
	case leading:
		return fmt.Sprintf("the quorum is not lost: node %d at %s is its active controller, and a recovery would "+
			"create a second cluster beside it", strongest.node.ID, strongest.address)
	}
	var up []protocol.BrokerID
	votes := 0
	for _, c := range h.last().Controllers() {
		switch {
		case !slices.Contains(h.voters, c.RaftID):
		case answers[c.ID].presence >= secured:
			up, votes = append(up, c.ID), votes+1
		case c.RaftID == h.raftID:
			votes++
		}
	}
	if len(up) == 0 || 2*votes <= len(h.voters) {
		return ""
	}
	return fmt.Sprintf("the quorum does not seem to be lost: the addresses of the voters %v answer, which is a "+
		"majority once this node runs. Unless its data is a copy, start the node instead", up)
}

// probe asks at one endpoint. expected is nil for a broker-only node.
func (p prober) probe(e image.Endpoint, expected *image.Controller) (a answer) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	a.address = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	security := listener.Protocol(e.SecurityProtocol)
	self := peer.Identity{
		ClusterID: p.clusterID,
		Node:      protocol.Node{ID: protocol.NoBroker, Directory: protocol.NewID(), Roles: protocol.RoleBroker},
	}
	o := client.Options{
		Secret: p.secret, SecretOptional: true, ClientID: "ottla-recover", Self: func() peer.Identity { return self },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := p.dial(ctx, network, address)
			if err == nil && a.presence == absent {
				if a.presence = listening; security != listener.Plaintext {
					a.presence = secured // until it answers
				}
			}
			return nc, err
		},
	}
	if security.TLS() {
		o.Secure = unverifiedTLS
	}
	to := client.Target{Node: protocol.NoBroker, Address: a.address}
	c, err := client.Dial(ctx, o, to)
	if errors.Is(err, peer.ErrOtherCluster) || errors.Is(err, peer.ErrOldRelease) {
		self.ClusterID = "" // to learn which
		c, err = client.Dial(ctx, o, to)
		a.presence = listening
	} else if errors.Is(err, peer.ErrWrongSecret) || errors.Is(err, peer.ErrNotANode) ||
		errors.As(err, new(*peer.Redirect)) {
		a.presence = secured
	}
	if err != nil {
		return a
	}
	defer c.Close()
	a.node, a.presence = c.Node(), listening
	switch order, related := protocol.CompareClusters(a.node.ClusterID, p.clusterID); {
	case related && order > 0:
		a.presence = recovered
	case a.node.ClusterID != p.clusterID:
	case isActiveController(ctx, c):
		a.presence = leading
	case expected != nil && a.node.Directory == expected.Directory:
		a.presence = running
	}
	return a
}

// unverifiedTLS accepts any certificate, since the command has no trust store. The other node proves the
// secret first, bound to the TLS channel, and a false answer can only make the command refuse.
func unverifiedTLS(ctx context.Context, nc net.Conn, _ string) (net.Conn, []byte, error) {
	stream := tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
	if err := stream.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	binding, err := certs.ChannelBinding(stream.ConnectionState())
	return stream, binding, err
}

// isActiveController forwards a DescribeQuorum, which every other node refuses.
func isActiveController(ctx context.Context, c *client.Conn) bool {
	version, supported := c.Version(peer.KeyForward)
	if !supported {
		return false
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{Partition: 0}},
	}}
	call := peer.Forward{
		Principal: protocol.Itself.Principal, ClientID: protocol.Itself.ClientID,
		Key: req.Key(), Version: req.GetVersion(), TimeLeft: probeTimeout, Body: req.AppendTo(nil),
	}
	reply, err := c.Call(ctx, peer.KeyForward, version, call.Append(nil))
	if err != nil {
		return false
	}
	decided, err := peer.ParseDecided(reply)
	return err == nil && decided.Err == nil
}
