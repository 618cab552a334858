package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla"
	"ottla/controller/recovery"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/setup"
	"ottla/internal/meta/finding"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

// recoverBeside runs the recovery where it can reach the cluster's nodes.
func (c *cluster) recoverBeside(disk vfs.FS, force bool) (*recovery.Report, error) {
	o := recoveryOn(disk)
	o.Dial, o.Force = c.network.Dial, force
	return recovery.Recover(o)
}

func (c *cluster) expectRefusal(disk vfs.FS, want string) {
	c.t.Helper()
	if _, err := c.recoverBeside(disk, false); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Fatalf("recover: %v, want %q", err, want)
	}
}

// countFindings returns how many problems of one kind the cluster of a node reports.
func (c *cluster) countFindings(via int, kind finding.Kind) int {
	c.t.Helper()
	seeds := admin.Seeds{Addresses: []string{c.address(via)}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}}
	findings, err := clusteradmin.CheckHealth(c.t.Context(), seeds)
	if err != nil {
		c.t.Fatal(err)
	}
	return finding.Problems(slices.DeleteFunc(findings, func(f finding.Finding) bool { return f.Kind != kind }))
}

func TestARecoveredCopyNeverStopsAWorkingCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.placedTopic("t", 1, 2, 3)
		c.awaitHealthy(0)
		c.fill(c.nodes[0], "t", 0, 5)
		time.Sleep(10 * time.Second)
		backup := c.disks[0].(*vfs.Mem).CrashClone(nil, 1)
		c.expectRefusal(backup, "node 1 at 10.0.0.1:9092 is its active controller")
		if report, err := c.recoverBeside(backup, true); err != nil || !report.Done || report.Objection == "" {
			t.Fatalf("with Force: %v, %+v", err, report)
		}

		c.nodes, c.disks = append(c.nodes, nil), append(c.disks, backup)
		c.start(3, c.config(3))
		time.Sleep(15 * time.Second)
		same(t, "second clusters", c.countFindings(0, finding.SecondCluster), 1)
		same(t, "old nodes", c.countFindings(3, finding.OldNode), 2)

		closeNode(t, c.nodes[1].Node) // neither a restart nor a time without a quorum stops a node
		closeNode(t, c.nodes[0].Node)
		time.Sleep(15 * time.Second)
		c.startAll(0, map[int]ottla.Config{0: c.config(0), 1: c.config(1)})
		c.fill(c.nodes[2], "t", 5, 10)
		c.expect(c.nodes[1], "t", 10)

		closeNode(t, c.nodes[3].Node)
		c.awaitHealthy(0)
	})
}

// Five voters, of which two controller-only nodes survive; so does the broker with the only replica.
func TestAControllerWithoutPartitionsIsRecoveredFromFiveVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6)
		configOf := func(i int, join ...string) ottla.Config {
			config := c.config(i, join...)
			config.Properties = map[string]string{"process.roles": "controller", "ottla.quorum.voters": "5"}
			if i == 5 {
				config.Properties["process.roles"] = "broker"
			}
			return config
		}
		c.start(0, configOf(0))
		for i := 1; i <= 3; i++ {
			c.start(i, configOf(i, c.address(0)))
		}
		for i := 4; i <= 5; i++ { // not with c.start, which expects a clean stop
			n, err := ottla.Start(t.Context(), configOf(i, c.address(0)))
			if err != nil {
				t.Fatal(err)
			}
			c.nodes[i] = &node{Node: n, opts: []kgo.Opt{kgo.SeedBrokers(c.address(i)), kgo.Dialer(c.network.Dial)}}
		}
		c.nodes[5].topic(t, "t", 1)
		c.awaitHealthy(5)
		c.fill(c.nodes[5], "t", 0, 5)
		time.Sleep(10 * time.Second)
		c.cutPower(0, 1, 2)
		time.Sleep(5 * time.Second)
		c.expectRefusal(c.disks[0], "the voters [4 5] answer")
		c.cutPower(3)
		report, err := c.recoverBeside(c.disks[0], false)
		if err != nil {
			t.Fatal(err)
		}
		c.start(0, configOf(0))
		c.expectRefusal(c.disks[3], "--cluster-id "+report.ClusterID)

		for _, i := range []int{4, 5} { // they were left running, without a quorum
			old := c.nodes[i].Node
			<-old.Done()
			if err := old.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "from before a recovery") {
				t.Errorf("an old node ends with %v", err)
			}
			if _, err := recovery.Rejoin(recoveryOn(c.disks[i]), report.ClusterID, c.address(0)); err != nil {
				t.Fatal(err)
			}
			c.start(i, configOf(i))
		}
		c.fill(c.nodes[5], "t", 5, 10)
		c.expect(c.nodes[5], "t", 10)
	})
}

func TestATransactionThatWasOpenInARecoveryIsAborted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.placedTopic("t", 2, 3, 1)
		c.awaitHealthy(0)
		options := []kgo.Opt{
			kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(10 * time.Second),
		}
		cl := c.nodes[0].client(t, options...)
		produceIn(t, cl, 1, true, "before")
		c.awaitHealthy(0)
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.cutPower(0, 1, 2)
		cl.Close()
		same(t, "at risk", c.recoverNode(0).AtRisk, []recovery.Partition{})
		c.start(0, c.config(0))
		c.fill(c.nodes[0], "t", 0, 1) // hidden behind the open transaction until that has timed out
		same(t, "after the timeout", readCommittedWithin(t, c.nodes[0], "t", 3, time.Minute), []string{"0", "before 0"})
		produceIn(t, c.nodes[0].client(t, options...), 1, true, "after")
		same(t, "committed", readCommitted(t, c.nodes[0], "t", 3), []string{"0", "after 0", "before 0"})
	})
}

// securedCluster runs with the files of `ottla security init`.
type securedCluster struct {
	*cluster
	dir string
}

func (c securedCluster) read(name ...string) string {
	content, err := os.ReadFile(filepath.Join(append([]string{c.dir}, name...)...))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(content)
}

func (c securedCluster) startNodes(nodes ...int) {
	c.t.Helper()
	configs := map[int]ottla.Config{}
	for _, i := range nodes {
		file := c.read(fmt.Sprint("node-", i+1), "server.properties")
		properties, err := config.ParseProperties(strings.NewReader(file))
		if err != nil {
			c.t.Fatal(err)
		}
		configs[i] = ottla.Config{
			Data: "/data", FS: c.disks[i], Properties: properties, Logger: quiet, DialFunc: c.network.Host(c.host(i)),
			ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) {
				return c.network.Listen(c.host(i) + address[strings.LastIndex(address, ":"):])
			},
		}
	}
	c.startAll(0, configs)
}

// as returns the first node as a user sees it.
func (c securedCluster) as(user, password string) *node {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(c.read("ca.pem")))
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := c.network.Dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := strings.Cut(address, ":")
		return tls.Client(nc, &tls.Config{RootCAs: roots, ServerName: host}), nil
	}
	return &node{opts: []kgo.Opt{
		kgo.SeedBrokers(c.address(0)), kgo.Dialer(dial),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
	}}
}

// startSecuredCluster starts three nodes, and returns a client configuration of their administrator.
func startSecuredCluster(t *testing.T) (securedCluster, *node) {
	c := securedCluster{newCluster(t, 3), t.TempDir()}
	wanted := setup.Cluster{Nodes: []string{c.host(0), c.host(1), c.host(2)}, Admin: "admin"}
	if _, err := (setup.Directory{Path: c.dir, Days: 1}).Init(wanted); err != nil {
		t.Fatal(err)
	}
	c.startNodes(0, 1, 2)
	return c, c.as("admin", regexp.MustCompile(`password="(\w+)"`).FindStringSubmatch(c.read(setup.AdminFile))[1])
}

func TestASecuredClusterKeepsItsUsersAndACLsInARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, root := startSecuredCluster(t)
		adm, alice := root.admin(t), c.as("alice", "her password")
		_, topicErr := adm.CreateTopic(t.Context(), 1, 3, nil, "t")
		_, userErr := adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
			{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "her password"},
		})
		_, aclErr := adm.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("*").Topics("t").
			ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
		same(t, "the errors", []error{topicErr, userErr, aclErr}, make([]error, 3))
		c.fill(root, "t", 0, 5)
		time.Sleep(10 * time.Second)
		c.expectRefusal(c.disks[0].(*vfs.Mem).CrashClone(nil, 1), "the voters [1 2 3] answer")

		c.cutPower(0, 1, 2)
		id := c.recoverNode(0).ClusterID
		c.startNodes(0)
		c.fill(root, "t", 5, 10)
		c.expect(alice, "t", 10)
		err := alice.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr()
		if err == nil || !strings.Contains(err.Error(), "AUTHORIZATION_FAILED") {
			t.Errorf("a write without an ACL: %v", err)
		}

		if _, err := recovery.Rejoin(recoveryOn(c.disks[1]), id, c.host(0)+":9093"); err != nil {
			t.Fatal(err)
		}
		c.disks[2] = vfs.NewMem()
		c.startNodes(1, 2)
		time.Sleep(30 * time.Second)
		same(t, "in sync", len(c.partition(root, "t").ISR), 3)
		same(t, "the cluster of the empty node", c.nodes[2].ClusterID(), id)
	})
}
