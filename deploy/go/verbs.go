package ottlatest

import "time"

const defaultWait = 30 * time.Second

// Option is an optional argument of a verb.
type Option struct {
	name  string
	value any
}

// Request limits Delay or Disconnect to requests with Kafka's name, such as "Produce".
func Request(name string) Option { return Option{"request", name} }

// Topic limits a fault to requests that name the topic.
func Topic(name string) Option { return Option{"topic", name} }

// Partition limits a fault to one partition of its Topic.
func Partition(index int) Option { return Option{"partition", index} }

// ClientID limits a fault to the clients with that client.id.
func ClientID(id string) Option { return Option{"client_id", id} }

// Node limits a fault to requests that reach that node.
func Node(id int) Option { return Option{"node", id} }

// Times ends a fault after so many strikes.
func Times(n int) Option { return Option{"times", n} }

// Other limits Cut to the link with that node.
func Other(node int) Option { return Option{"other", node} }

// To chooses the node for MoveLeader or MoveCoordinator.
func To(node int) Option { return Option{"to", node} }

// Group names a group for MoveCoordinator.
func Group(id string) Option { return Option{"group", id} }

// TransactionalID names a transactional producer for MoveCoordinator.
func TransactionalID(id string) Option { return Option{"transactional_id", id} }

// Count makes Records wait for at least so many.
func Count(n int) Option { return Option{"count", n} }

// Timeout limits the wait of Records or AwaitCaughtUp. The default is 30 s.
func Timeout(d time.Duration) Option { return Option{"timeout_ms", d.Milliseconds()} }

// Fault is in force from the call that returns it until End, or for its Times.
type Fault struct {
	cluster *Cluster
	id      Option
}

// Strikes returns how often the fault has struck, also after its end.
func (f *Fault) Strikes() int {
	f.cluster.t.Helper()
	return f.cluster.do("strikes", nil, f.id).Strikes
}

// End ends the fault, and returns its strikes. It may be repeated, and suits defer.
func (f *Fault) End() int {
	f.cluster.t.Helper()
	return f.cluster.do("end", nil, f.id).Strikes
}

// Fail answers a request, such as "Produce", with an error, such as "NOT_ENOUGH_REPLICAS".
func (c *Cluster) Fail(request, errorName string, scope ...Option) *Fault {
	c.t.Helper()
	return c.fault("fail", scope, Request(request), Option{"error", errorName})
}

// Delay makes responses come that much later.
func (c *Cluster) Delay(by time.Duration, scope ...Option) *Fault {
	c.t.Helper()
	return c.fault("delay", scope, Option{"ms", by.Milliseconds()})
}

// LoseResponse does a request's work, and then closes the connection without a response.
func (c *Cluster) LoseResponse(request string, scope ...Option) *Fault {
	c.t.Helper()
	return c.fault("lose_response", scope, Request(request))
}

// Disconnect closes the connection when a request arrives, without doing its work.
func (c *Cluster) Disconnect(scope ...Option) *Fault {
	c.t.Helper()
	return c.fault("disconnect", scope)
}

// Pause freezes a node, as a long pause for garbage collection would.
func (c *Cluster) Pause(node int) *Fault {
	c.t.Helper()
	return c.fault("pause", nil, Node(node))
}

// Cut separates a node from all others, or from one Other. Clients still reach it.
func (c *Cluster) Cut(node int, options ...Option) *Fault {
	c.t.Helper()
	return c.fault("cut", options, Node(node))
}

// Kill ends a node as a crash would. Its data stays.
func (c *Cluster) Kill(node int) {
	c.t.Helper()
	c.do("kill", nil, Node(node))
}

// Restart starts a node again on its old ports. If a majority runs, it waits until the node is in sync.
func (c *Cluster) Restart(node int) {
	c.t.Helper()
	c.do("restart", nil, Node(node))
}

// MoveLeader gives a partition another leader, and returns that node.
func (c *Cluster) MoveLeader(topic string, partition int, options ...Option) int {
	c.t.Helper()
	return c.do("move_leader", options, Topic(topic), Partition(partition)).Node
}

// MoveCoordinator gives a Group or a TransactionalID another coordinator, and returns that node.
func (c *Cluster) MoveCoordinator(of Option, options ...Option) int {
	c.t.Helper()
	return c.do("move_coordinator", options, of).Node
}

// Rebalance makes a group's members lose their partitions and rejoin, at their next heartbeat.
func (c *Cluster) Rebalance(group string) {
	c.t.Helper()
	c.do("rebalance", nil, Group(group))
}

// Fence fences a transactional producer, and aborts its open transaction.
func (c *Cluster) Fence(transactionalID string) {
	c.t.Helper()
	c.do("fence", nil, TransactionalID(transactionalID))
}

// Record is a committed record. A null key or value is nil.
type Record struct {
	Partition  int32
	Offset     int64
	Timestamp  int64 // Unix milliseconds
	Key, Value []byte
	Headers    []Header
}

// Header is a header of a Record.
type Header struct {
	Key   string
	Value []byte
}

// Records returns a topic's committed records, by partition and offset. It takes Count and Timeout.
func (c *Cluster) Records(topic string, options ...Option) []Record {
	c.t.Helper()
	return c.do("records", options, Topic(topic), Timeout(defaultWait)).Records
}

// AwaitCaughtUp waits until a group or queue has committed all that its topics have. It takes Timeout.
func (c *Cluster) AwaitCaughtUp(group string, options ...Option) {
	c.t.Helper()
	c.do("await_caught_up", options, Group(group), Timeout(defaultWait))
}

// Reset ends all faults, restarts killed nodes, and deletes topics, groups and schemas. What
// Options.Apply made is there again, empty.
func (c *Cluster) Reset() {
	c.t.Helper()
	c.do("reset", nil)
}

func (c *Cluster) fault(verb string, options []Option, arguments ...Option) *Fault {
	c.t.Helper()
	return &Fault{c, Option{"id", c.do(verb, options, arguments...).ID}}
}

func (c *Cluster) do(verb string, options []Option, arguments ...Option) answer {
	c.t.Helper()
	a, err := c.process.command(verb, append(arguments, options...))
	check(c.t, err)
	return a
}
