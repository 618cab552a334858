package kafka

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
)

// Options say what kind of cluster Start makes.
type Options struct {
	Nodes int
	// Small nodes have little heap and are compiled quickly: for those who ask little of them. Others run as Kafka's own start script has them.
	Small bool
	// Two log directories has each node, Data and More of Broker.
	Two bool
	// Replicated clusters of three live on when a node stops: internal topics have three replicas, and other nodes soon lead.
	Replicated bool
	// Listener is one more listener of a single node, such as "SSL://127.0.0.1:9093".
	Listener string
	// Secured gives each node a SASL_SSL listener, which Properties must configure. It gets the listener's
	// address, and returns the one to advertise.
	Secured func(address string) string
	// Advertise gets the address of a node's plaintext listener, and returns the one to advertise.
	Advertise func(address string) string
	// SCRAM is a credential that exists from the start, such as "SCRAM-SHA-256=[name=a,password=b]".
	SCRAM string
	// Properties are more lines for each node's server.properties.
	Properties []string
}

// Cluster is nodes that are broker and controller each, voters of a dynamic quorum from its first moment on.
type Cluster struct {
	Brokers []*Broker // by node id, from 1 on
	o       Options
	libs    Libs
	dir     string
}

// Broker is one node.
type Broker struct {
	*process.Process
	Address    string // HOST:PORT of the listener for clients
	Secured    string // the advertised HOST:PORT of the SASL_SSL listener, if there is one
	Controller string // HOST:PORT of the listener of the quorum
	Data       string // its log directory
	More       string // the second one, if there is any

	id         int
	directory  string // the id of Data
	properties string // its server.properties
	secured    string // where the SASL_SSL listener is bound
	cluster    *Cluster
}

const clusterID = "AAAAAAAAAAAAAAAAAAAAAQ"

// Start formats a data folder for each node below dir, which exists, and starts them. They live until they are stopped or killed, not only until ctx ends. On an error nothing runs any more.
func (l Libs) Start(ctx context.Context, dir string, o Options) (*Cluster, error) {
	c := &Cluster{o: o, libs: l, dir: dir}
	for range o.Nodes {
		if _, err := c.plan(); err != nil {
			return nil, err
		}
	}
	voters := c.voters()
	err := c.each(func(b *Broker) error { return b.format(ctx, "--initial-controllers", voters) })
	if err == nil {
		err = c.each(func(b *Broker) error { return b.Restart(ctx) })
	}
	if err != nil {
		c.Kill()
		return nil, err
	}
	return c, nil
}

// Join starts one more node. It observes the quorum until somebody adds it to the voters.
func (c *Cluster) Join(ctx context.Context) (*Broker, error) {
	b, err := c.plan()
	if err == nil {
		err = b.format(ctx, "--no-initial-controllers")
	}
	if err == nil {
		err = b.Restart(ctx)
	}
	return b, err
}

// Kill ends all that run.
func (c *Cluster) Kill() {
	for _, b := range c.Brokers {
		if b.Process != nil {
			b.Kill()
		}
	}
}

// each does something with every node, side by side.
func (c *Cluster) each(do func(*Broker) error) error {
	var all errgroup.Group
	for _, b := range c.Brokers {
		all.Go(func() error { return do(b) })
	}
	return all.Wait()
}

// plan is the next node, which has addresses and a folder.
func (c *Cluster) plan() (*Broker, error) {
	id := len(c.Brokers) + 1
	address, err := process.FreeAddress()
	if err != nil {
		return nil, err
	}
	controller, err := process.FreeAddress()
	if err != nil {
		return nil, err
	}
	home := filepath.Join(c.dir, fmt.Sprint("node-", id))
	b := &Broker{
		Address: address, Controller: controller, Data: filepath.Join(home, "data"), properties: filepath.Join(home, "server.properties"),
		id: id, directory: base64.RawURLEncoding.EncodeToString(append(make([]byte, 15), byte(200+id))), cluster: c,
	}
	if c.o.Two {
		b.More = filepath.Join(home, "more")
	}
	if c.o.Secured != nil {
		if b.secured, err = process.FreeAddress(); err != nil {
			return nil, err
		}
		b.Secured = c.o.Secured(b.secured)
	}
	c.Brokers = append(c.Brokers, b)
	return b, os.MkdirAll(home, 0o755)
}

// voters is all nodes as the format tool wants to have them.
func (c *Cluster) voters() string {
	var voters []string
	for _, v := range c.Brokers {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", v.id, v.Controller, v.directory))
	}
	return strings.Join(voters, ",")
}

// format makes the node's folder; quorum tells who votes.
func (b *Broker) format(ctx context.Context, quorum ...string) error {
	if err := os.WriteFile(b.properties, []byte(b.settings()), 0o644); err != nil {
		return err
	}
	args := append([]string{"format", "-t", clusterID, "-c", b.properties}, quorum...)
	if b.cluster.o.SCRAM != "" {
		args = append(args, "--add-scram", b.cluster.o.SCRAM)
	}
	tool := b.cluster.libs.Tool(ctx, "256m", "kafka.tools.StorageTool", args...)
	if out, err := tool.CombinedOutput(); err != nil {
		return fmt.Errorf("format: %w\n%s", err, out)
	}
	return nil
}

// Restart starts a node that does not run over its folder, and waits until clients can connect.
func (b *Broker) Restart(ctx context.Context) error {
	options := b.cluster.libs.lasting("1g")
	if b.cluster.o.Small {
		options = b.cluster.libs.quick("384m")
	}
	cmd := java(context.WithoutCancel(ctx), b.cluster.libs.jars(), options, "kafka.Kafka", []string{b.properties})
	p, err := process.Start(ctx, cmd, b.Address)
	if err == nil {
		b.Process = p
	}
	return err
}

// settings have the first node lead the quorum, and everybody stay what they are on a machine that is busy: others would stand for election after a minute. A replicated cluster has Kafka's defaults.
func (b *Broker) settings() string {
	var controllers []string
	for _, v := range b.cluster.Brokers {
		controllers = append(controllers, v.Controller)
	}
	listeners := strings.TrimSuffix("PLAINTEXT://"+b.Address+",CONTROLLER://"+b.Controller+","+b.cluster.o.Listener, ",")
	advertised := listeners
	if advertise := b.cluster.o.Advertise; advertise != nil {
		advertised = strings.Replace(listeners, b.Address, advertise(b.Address), 1)
	}
	if b.secured != "" {
		listeners += ",SASL_SSL://" + b.secured
		advertised += ",SASL_SSL://" + b.Secured
	}
	own := fmt.Sprintf(`process.roles=broker,controller
node.id=%d
controller.quorum.bootstrap.servers=%s
controller.listener.names=CONTROLLER
listeners=%s
advertised.listeners=%s
log.dirs=%s
%s
`, b.id, strings.Join(controllers, ","), listeners, advertised, strings.TrimSuffix(b.Data+","+b.More, ","),
		strings.Join(b.cluster.o.Properties, "\n"))
	if b.cluster.o.Replicated {
		return own
	}
	election := 1_000
	if b.id > 1 {
		election = 60_000
	}
	return own + fmt.Sprintf(`controller.quorum.election.timeout.ms=%d
controller.quorum.fetch.timeout.ms=60000
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
broker.session.timeout.ms=60000
`, election)
}
