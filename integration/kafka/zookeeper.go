package kafka

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ottla/integration/process"
)

// OldVersion is a Kafka that runs with ZooKeeper, and can still write messages of format 0 and 1.
const OldVersion = "2.8.2"

// OldCluster is one broker of OldVersion and its ZooKeeper.
type OldCluster struct {
	Broker  *process.Process
	Address string // HOST:PORT of the listener for clients
	Data    string // the broker's log directory

	zooKeeper *process.Process
	libs      Libs
}

// StartOld fetches OldVersion and starts it below dir. properties are more lines for server.properties.
func StartOld(ctx context.Context, dir string, properties ...string) (*OldCluster, error) {
	libs, err := FetchArtifacts(ctx, "kafka-"+OldVersion, "org.apache.kafka:kafka_2.13:"+OldVersion,
		"org.slf4j:slf4j-simple:1.7.30")
	if err != nil {
		return nil, err
	}
	c := &OldCluster{Data: filepath.Join(dir, "data"), libs: libs}
	ensemble, err := process.FreeAddress()
	if err != nil {
		return nil, err
	}
	if c.Address, err = process.FreeAddress(); err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(ensemble)
	if err != nil {
		return nil, err
	}
	c.zooKeeper, err = c.start(ctx, "org.apache.zookeeper.server.ZooKeeperServerMain", ensemble,
		filepath.Join(dir, "zookeeper.properties"), fmt.Sprintf(`dataDir=%s
clientPortAddress=%s
clientPort=%s
admin.enableServer=false
maxSessionTimeout=60000
`, filepath.Join(dir, "zookeeper"), host, port))
	if err != nil {
		return nil, err
	}
	c.Broker, err = c.start(ctx, "kafka.Kafka", c.Address, filepath.Join(dir, "server.properties"), fmt.Sprintf(`broker.id=1
listeners=PLAINTEXT://%s
log.dirs=%s
zookeeper.connect=%s
zookeeper.session.timeout.ms=60000
offsets.topic.replication.factor=1
%s
`, c.Address, c.Data, ensemble, strings.Join(properties, "\n")))
	if err != nil {
		c.zooKeeper.Kill()
		return nil, err
	}
	return c, nil
}

func (c *OldCluster) start(ctx context.Context, class, address, file, settings string) (*process.Process, error) {
	if err := os.WriteFile(file, []byte(settings), 0o644); err != nil {
		return nil, err
	}
	return process.Start(ctx, c.Tool(context.WithoutCancel(ctx), class, file), address)
}

// Tool is a command that runs one of the old Kafka's classes.
func (c *OldCluster) Tool(ctx context.Context, class string, args ...string) *exec.Cmd {
	options := append(c.libs.quick("384m"), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
	return java(ctx, c.libs.jars(), options, class, args)
}

// Kill ends the broker and ZooKeeper.
func (c *OldCluster) Kill() {
	c.Broker.Kill()
	c.zooKeeper.Kill()
}
