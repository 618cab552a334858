//go:build faults

package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
	"ottla/protocol"
)

// cluster is nodes of one cluster. Each runs on a host of its own where the machine has network namespaces, else all on loopback: then links cannot be cut.
type cluster struct {
	*rig
	nodes     []*node
	operators *operators
	loads     []*load
	banks     []*accounts
	wiped     bool     // a disk has been replaced
	troubles  []func() // what undoes those that go on
}

// cluster founds a cluster whose nodes have these properties (KEY=VALUE), and waits until three of its nodes vote.
func (r *rig) cluster(size int, set ...string) *cluster {
	r.Helper()
	return r.clusterOf("", r.folders(size), set...)
}

// folders are new ones for so many nodes, on the machine's disk.
func (r *rig) folders(size int) (dirs []string) {
	for range size {
		dirs = append(dirs, filepath.Join(r.dir, r.name("data")))
	}
	return dirs
}

// clusterOf founds one of a build, whose nodes have their data in these folders: they may be on volumes. Two with a comma between them are two log directories of one node.
func (r *rig) clusterOf(tag string, dirs []string, set ...string) *cluster {
	r.Helper()
	c := &cluster{rig: r}
	for i, dir := range dirs {
		n := c.place(dir)
		n.number, n.tag, n.set = int32(i)+1, tag, set
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.others, n.args = c.nodes, c.arguments(n.number)
	}
	c.start(c.nodes...)
	c.note("all are ready")
	r.must(poll("three voters", func() bool {
		_, voters, err := c.nodes[0].quorum()
		return err == nil && len(voters) == min(3, len(c.nodes))
	}), "form\n%s", c.nodes[0].tail())
	c.note("the quorum has its voters")
	return c
}

// clusterOnVolumes founds one of a build whose nodes have a disk each, so that their power can be cut.
func (r *rig) clusterOnVolumes(size int, tag string, set ...string) *cluster {
	r.Helper()
	var volumes []*volume
	var dirs []string
	for range size {
		v := r.volume(512)
		volumes, dirs = append(volumes, v), append(dirs, filepath.Join(v.dir, "data"))
	}
	c := r.clusterOf(tag, dirs, set...)
	for i, n := range c.nodes {
		n.volume = volumes[i]
	}
	return c
}

// place prepares a node, on a host of its own if there can be any.
func (c *cluster) place(dir string) *node {
	c.Helper()
	var h *host
	if !c.loopback && hosts() == "" {
		h = c.lan().host() // before the node: it ends after it
	}
	n := c.node(dir)
	n.data, n.more, _ = strings.Cut(dir, ",")
	n.env = []string{"OTTLA_SECRET=a secret for clusters with faults"}
	if n.host = h; h != nil {
		n.kafka, n.http = h.address+":9092", h.address+":9080"
	}
	return n
}

// arguments is what a node is told so that it finds the cluster, or founds it with the others, and has a number in it; 0: the cluster chooses.
func (c *cluster) arguments(number int32) []string {
	var join []string
	for _, n := range c.nodes {
		join = append(join, n.kafka)
	}
	args := []string{"--join", strings.Join(join, ","), "--bootstrap-expect", fmt.Sprint(len(join))}
	if number > 0 {
		args = append(args, "--node-id", fmt.Sprint(number))
	}
	return args
}

// start starts nodes at the same time and waits until all are ready.
func (c *cluster) start(nodes ...*node) {
	c.Helper()
	for _, n := range nodes {
		c.must(n.launch(), "start node %d", n.number)
	}
	for _, n := range nodes {
		c.must(n.awaitReady(), "start node %d", n.number)
	}
}

// running is the nodes whose processes live.
func (c *cluster) running() (nodes []*node) {
	for _, n := range c.nodes {
		if n.cmd != nil && n.running() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// state is which state of the cluster a node shows (GET /metadata).
type state struct {
	Node, Controller int32
	Offset, Term     int64
	Checksum         string `json:"hash"`
}

func (n *node) state() (s state, err error) {
	code, text, err := n.ask(http.MethodGet, "/metadata", "")
	if err == nil && code != http.StatusOK {
		err = errors.New(text)
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &s)
	}
	return s, err
}

// quorum asks who leads the quorum and who votes, with their directories. A majority has confirmed that.
func (n *node) quorum() (leader int32, voters map[int32][16]byte, err error) {
	p, err := n.describeQuorum()
	voters = map[int32][16]byte{}
	for _, v := range p.CurrentVoters {
		voters[v.ReplicaID] = v.ReplicaDirectoryID
	}
	return p.LeaderID, voters, err
}

func (n *node) describeQuorum() (p kmsg.DescribeQuorumResponseTopicPartition, err error) {
	c, err := dialRaw(n.kafka)
	if err != nil {
		return p, err
	}
	defer c.close()
	req, resp := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewPtrDescribeQuorumResponse()
	req.Version = 2
	t := kmsg.NewDescribeQuorumRequestTopic()
	t.Topic = protocol.MetadataTopic
	t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	if err := c.call(req, resp); err != nil {
		return p, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return p, err
	}
	p = resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// votersHeard tells whether the active controller knows of all voters that they have what is committed. After a cut that may take seconds longer than until brokers are back: TCP repeats ever more rarely.
func (c *cluster) votersHeard() bool {
	p, err := c.running()[0].describeQuorum()
	for _, v := range p.CurrentVoters {
		if v.LogEndOffset < p.HighWatermark {
			return false
		}
	}
	return err == nil
}

// active is the active controller: who leads the quorum.
func (c *cluster) active() *node {
	c.Helper()
	leader, _, err := c.running()[0].quorum()
	c.must(err, "who leads the quorum")
	return c.numbered(leader)
}

func (c *cluster) numbered(number int32) *node {
	c.Helper()
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.number == number })
	if i < 0 {
		c.Fatalf("there is no node %d", number)
	}
	return c.nodes[i]
}

// except is the other nodes.
func (c *cluster) except(some ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return slices.Contains(some, n) })
}

// from is all nodes, beginning with one.
func (c *cluster) from(n *node) []*node { return append([]*node{n}, c.except(n)...) }

// any draws one of some nodes.
func (r *rig) any(nodes []*node) *node { return nodes[r.rnd.IntN(len(nodes))] }

// end undoes all troubles, and holds what everybody was told against what there is. A cluster that does not come to rest fails the case.
func (c *cluster) end() {
	c.Helper()
	c.heal()
	c.note("all is healed")
	for _, a := range c.banks {
		a.settle()
	}
	for _, l := range c.loads {
		if !l.judged {
			c.must(l.waitAcked(50), "after the faults")
			l.halt()
			c.judge(l.history())
			l.judgeRetries()
		}
		c.inSync(l)
	}
	c.note("records are judged")
	if c.operators != nil {
		c.must(c.operators.waitAcked(5), "after the faults")
		m := c.operators.halt()
		c.settle(m)
		c.outcome.Changes += len(m.Changes)
		c.hear(history.Changes(m), history.Images(m))
	}
	c.note("metadata is judged")
	c.awaitFindingsEnd()
	c.stop()
	c.note("all have stopped")
}

// settle waits until all nodes show the same offset, and notes what they have there.
func (c *cluster) settle(m *history.Metadata) {
	c.Helper()
	var images []history.Image
	c.must(poll("all nodes at one offset", func() bool {
		images = images[:0]
		for _, n := range c.nodes {
			s, err := n.state()
			if err != nil || len(images) > 0 && s.Offset != images[0].Offset {
				return false
			}
			images = append(images, history.Image{Node: fmt.Sprint(s.Node), Offset: s.Offset, Checksum: s.Checksum})
		}
		return true
	}), "stuck: %+v", images)
	m.Images = append(m.Images, images...)
	m.Final = map[string][]history.Shown{}
	for _, n := range c.nodes {
		shown, err := n.shown(c.operators.prefix)
		c.must(err, "what node %d shows", n.number)
		m.Final[fmt.Sprint(n.number)] = shown
	}
}

// stop ends all nodes in order, looks at their folders, and gives the hosts back. Those without a vote go first: later there is no quorum to tell that they go, and they wait for one.
func (c *cluster) stop() {
	c.Helper()
	_, voters, err := c.nodes[0].quorum()
	c.must(err, "voters")
	for _, voting := range []bool{false, true} {
		for _, n := range c.nodes {
			if votes(voters, n) == voting {
				n.stop()
			}
		}
	}
	for _, n := range c.nodes {
		n.verify()
		if n.host != nil {
			n.host.release()
		}
	}
	for _, l := range c.loads {
		l.compareCopies()
	}
	for _, n := range c.nodes {
		if n.volume != nil {
			n.volume.unmount()
		}
	}
}

// repeat runs a case on a new cluster each time.
func repeat(size int, f func(c *cluster), set ...string) func(r *rig) {
	return func(r *rig) {
		for range r.runs {
			c := r.cluster(size, set...)
			f(c)
			c.end()
		}
	}
}

// loadOn makes a topic whose partitions all lie on one node, and loads it.
func (c *cluster) loadOn(n *node) *load {
	c.Helper()
	const partitions = 4
	topic := c.name("led")
	conn, err := dialRaw(n.kafka)
	c.must(err, "dial")
	defer conn.close()
	c.must(conn.createOn(topic, partitions, n.number), "create %s", topic)
	c.must(poll(topic, func() bool {
		leaders, err := conn.leaders(topic)
		return err == nil && len(leaders) == 1 && len(leaders[0].partitions) == partitions
	}), "leaders")
	l := n.load(topic, partitions, durableModes[:2])
	c.loads = append(c.loads, l)
	c.must(l.waitAcked(50), "before the faults")
	return l
}

// measured keeps a figure of every run, in milliseconds; the report has the median and the largest.
func (r *rig) measured(figure string, d time.Duration) {
	r.outcome.Samples[figure] = append(r.outcome.Samples[figure], float64(d.Microseconds())/1000)
}
