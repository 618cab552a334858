package cluster

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/log/vfs"
	"ottla/protocol/listener/certs"
)

// doctor returns the diagnoses that are not ok, one a line, for a client whose connections to some
// addresses lead elsewhere. It leaves out the limits of the process that runs the test.
func (c *cluster) doctor(redirected map[string]string) string {
	c.t.Helper()
	synctest.Wait() // a node that has just started measures its disks in the background
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if to, ok := redirected[address]; ok {
			address = to
		}
		return c.network.Dial(ctx, network, address)
	}
	all, err := clusteradmin.DiagnoseCluster(c.t.Context(),
		admin.Seeds{Addresses: []string{c.address(0)}, Options: []kgo.Opt{kgo.Dialer(dial)}})
	if err != nil {
		c.t.Fatal(err)
	}
	var lines strings.Builder
	for _, d := range all {
		if d.Status != clusteradmin.StatusOK && d.Check != "descriptors" && d.Check != "memory" {
			fmt.Fprintf(&lines, "%s %s: %s. %s\n", d.Status, d.Check, d.Message, d.Advice)
		}
	}
	return lines.String()
}

func TestDoctorFindsUnreplicatedTopicsWrongAddressesAndStoppedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(0, c.config(0))
		c.nodes[0].topic(t, "lonely", 1)
		matches(t, "a single node", c.doctor(nil), `^notice replication: .*\n$`)

		c.start(1, c.config(1, c.address(0)))
		c.start(2, c.config(2, c.address(0)))
		c.nodes[0].topic(t, "scratch", 1)
		time.Sleep(2 * time.Minute) // until no balancing is planned
		matches(t, "three nodes", c.doctor(nil),
			`^warning replication: 2 topics .*: lonely, scratch.*topic alter lonely --replication-factor 3.*\n$`)
		if _, err := c.nodes[0].admin(t).DeleteTopics(t.Context(), "lonely", "scratch"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		matches(t, "a healthy cluster", c.doctor(nil), `^$`)

		matches(t, "a closed port", c.doctor(map[string]string{c.address(1): c.host(1) + ":1"}),
			`^problem address: node 2 advertises 10.0.0.2:9092.*nothing listens.*--advertise.*\n$`)
		matches(t, "another node's address", c.doctor(map[string]string{c.address(2): c.address(0)}),
			`^problem address: node 3 .*node 1 answers there.*\n$`)

		closeNode(t, c.nodes[2].Node)
		time.Sleep(time.Minute)
		matches(t, "a stopped node", c.doctor(nil), `^problem health: node 3 is down.*\n$`)
	})
}

func TestDoctorReadsTheDiskAndTheCertificatesOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := certs.NewAuthority("test", 10*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		c := newCluster(t, 1)
		pair, err := ca.Issue(certs.Request{Hosts: []string{c.host(0)}})
		if err != nil {
			t.Fatal(err)
		}
		memory := vfs.NewMem()
		config, disk := c.config(0), vfs.NewFaulty(memory)
		config.FS, config.Listen, config.Properties = disk, "", map[string]string{
			"listeners":         "PLAINTEXT://" + c.address(0) + ",SSL://" + c.host(0) + ":9093",
			"ssl.keystore.type": "PEM", "ssl.keystore.certificate.chain": string(pair.Certificate),
			"ssl.keystore.key": string(pair.Key), "ottla.disk.free.min.bytes": fmt.Sprint(1 << 30),
		}
		c.start(0, config)
		c.nodes[0].topic(t, "t", 1)
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Before: func() { time.Sleep(100 * time.Millisecond) }})
		c.fill(c.nodes[0], "t", 0, 100)
		disk.Set()
		memory.SetCapacity(512 << 20)
		time.Sleep(time.Minute)
		matches(t, "the findings", c.doctor(nil), `warning certificates: .*listener SSL on node 1 expires.*\n`+
			`problem disk: /data on node 1 .*refused.*\nwarning fsync: `)
	})
}
