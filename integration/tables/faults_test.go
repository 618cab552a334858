//go:build tables

package tables

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/integration/process"
	"ottla/integration/seaweed"
	"ottla/internal/admin/clusteradmin"
)

// The main table's uploads, in the order of a commit. The swap comes between the last two.
const (
	dataFile     = `/data/.*\.parquet`
	manifestFile = `/metadata/.*\.avro`
	metadataFile = `/metadata/\d+-.*\.json`
	versionHint  = `/metadata/version-hint\.text`
)

// Each step waits for the evidence of its fault, so it cannot pass without it.
func eachRecordIsThereOnce(t *testing.T, c *cluster) {
	maps.Copy(c.settings, map[string]string{
		"ottla.iceberg.snapshots.max": "100", "ottla.storage.delete.delay.ms": "1000",
	})
	c.form(3)
	l := c.startLoad()
	for _, step := range []struct {
		name   string
		inject func()
	}{
		{"a leader dies as it uploads a file", func() { c.killDuringUpload(c.otherLeader(), dataFile) }},
		{"the committer dies as it uploads a manifest", func() { c.killDuringUpload(c.committer(), manifestFile) }},
		{"the committer dies before the swap", func() { c.killDuringUpload(c.committer(), metadataFile) }},
		{"the committer dies after the swap", func() { c.killDuringUpload(c.committer(), versionHint) }},
		{"the controller dies before the swap", c.killControllerBeforeSwap},
		{"a deposed committer wakes and swaps", c.freezeCommitterBeforeSwap},
		{"the store is down until retention waits", c.failStoreUntilRetentionWaits},
		{"the store loses responses", c.loseResponses},
		{"a swap fails for its committer, and succeeds", func() { c.interruptSwap(true, c.thawAfterFailure) }},
		{"a swap outlives its committer", func() { c.interruptSwap(true, c.thawAfterKill) }},
		{"a swap dies with all nodes", func() { c.interruptSwap(false, c.killAll) }},
	} {
		c.AwaitHealth()
		l.awaitProgress()
		t.Logf("at %d rows: %s", c.awaitCommit(c.Nodes[0]), step.name)
		step.inject()
	}
	c.AwaitHealth()
	l.awaitProgress()
	l.stop()
	c.awaitEnd(earliest, "t") // retention has deleted every record, so the table must have them
	c.flush("t")
	rows, rejected := l.committedRecords()
	t.Logf("%d rows, %d rejected records, %d aborted transactions", len(rows), len(rejected), l.aborted.Load())
	c.expect(c.query("ottla.t"), rows)
	c.expectRejected("t", rejected)
}

// awaitCommit waits until a node's catalog has more rows, and returns their number.
func (c *cluster) awaitCommit(n *process.Node) int {
	c.t.Helper()
	rows := c.awaitRows(catalogOf(n), "ottla.t", 1).current().Summary.Rows
	return c.awaitRows(catalogOf(n), "ottla.t", rows+1).current().Summary.Rows
}

func (c *cluster) others(n *process.Node) []*process.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(other *process.Node) bool { return other == n })
}

func (c *cluster) controller() *process.Node {
	var described clusteradmin.Cluster
	c.Decode(&described, "cluster", "describe")
	return c.Nodes[described.Controller-1]
}

// committer makes a node that is not the controller the table's committer.
func (c *cluster) committer() *process.Node { return c.elect(c.others(c.controller())[0], 0) }

// otherLeader makes a node that is not the committer the leader of a partition.
func (c *cluster) otherLeader() *process.Node { return c.elect(c.others(c.committer())[0], 1) }

// elect makes n the preferred and actual leader of a partition.
func (c *cluster) elect(n *process.Node, partition int32) *process.Node {
	c.t.Helper()
	ctx, others := patient(c.t), c.others(n)
	adm := kadm.NewClient(c.client())
	defer adm.Close()
	assigned, err := adm.AlterPartitionAssignments(ctx,
		kadm.AlterPartitionAssignmentsReq{"t": {partition: {n.NodeID, others[0].NodeID, others[1].NodeID}}})
	need(c.t, errors.Join(err, assigned.Error()))
	await(c.t, func() error {
		_, electErr := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {partition: {}}})
		topics, err := adm.ListTopics(ctx, "t")
		if topics["t"].Partitions[partition].Leader != n.NodeID {
			return errors.Join(fmt.Errorf("node %d does not lead t-%d", n.NodeID, partition), electErr, err)
		}
		return nil
	})
	return n
}

func uploads(r *http.Request, file string) bool {
	return r.Method == http.MethodPut && regexp.MustCompile(`/tables/t-[0-9a-f]+`+file+`$`).MatchString(r.URL.Path)
}

// duringUpload holds a node's next upload of such a file while act runs, and returns the file's key.
func (c *cluster) duringUpload(n *process.Node, file string, act func()) (key string) {
	c.t.Helper()
	return c.duringUploadAfter(func() {}, n, file, act)
}

// duringUploadAfter is duringUpload for an upload that cause brings about.
func (c *cluster) duringUploadAfter(cause func(), n *process.Node, file string, act func()) (key string) {
	c.t.Helper()
	held, release := make(chan string), make(chan struct{})
	defer close(release)
	c.proxies[n].Intercept(func(r *http.Request) seaweed.Fault {
		if uploads(r, file) {
			select {
			case held <- r.URL.Path[strings.Index(r.URL.Path, "/tables/")+1:]:
				<-release
			case <-release:
			}
		}
		return seaweed.NoFault
	})
	cause()
	select {
	case key = <-held:
		act()
	case <-patient(c.t).Done():
		c.t.Fatalf("node %d does not upload %s", n.NodeID, file)
	}
	return key
}

// killDuringUpload restarts the node only after the others have committed without it.
func (c *cluster) killDuringUpload(n *process.Node, file string) {
	c.duringUpload(n, file, n.Kill)
	c.awaitCommit(c.others(n)[0])
	c.Start(n)
}

func (c *cluster) killControllerBeforeSwap() {
	committer, controller := c.committer(), c.controller()
	c.duringUpload(committer, metadataFile, controller.Kill)
	c.awaitCommit(c.others(controller)[0])
	c.Start(controller)
}

func (c *cluster) freezeCommitterBeforeSwap() {
	n := c.committer()
	c.duringUpload(n, metadataFile, func() { c.signal(syscall.SIGSTOP, n) })
	c.awaitCommit(c.others(n)[0])
	c.signal(syscall.SIGCONT, n)
}

func (c *cluster) signal(s syscall.Signal, nodes ...*process.Node) {
	for _, n := range nodes {
		need(c.t, n.Signal(s))
	}
}

// failStore applies choose to the requests of all nodes until done returns nil.
func (c *cluster) failStore(choose func(*http.Request) seaweed.Fault, done func() error) {
	c.t.Helper()
	for _, n := range c.Nodes {
		c.proxies[n].Intercept(choose)
		defer c.proxies[n].Intercept(func(*http.Request) seaweed.Fault { return seaweed.NoFault })
	}
	await(c.t, done)
}

const commitFailing = `ottla_table_failing_seconds\{[^}]*work="commit"`

func (c *cluster) failStoreUntilRetentionWaits() {
	n := c.committer()
	c.failStore(func(*http.Request) seaweed.Fault { return seaweed.Unavailable }, func() error {
		return errors.Join(reports(n, commitFailing), reports(n, "ottla_table_retention_waiting_partitions"))
	})
}

// loseResponses loses the responses to the uploads of one kind of file after another, until a commit fails.
func (c *cluster) loseResponses() {
	for _, file := range []string{dataFile, manifestFile, metadataFile, versionHint} {
		n := c.committer()
		await(c.t, func() error {
			if reports(n, commitFailing) == nil {
				return errors.New("commits still fail")
			}
			return nil
		})
		var lost atomic.Int64
		c.failStore(func(r *http.Request) seaweed.Fault {
			if !uploads(r, file) {
				return seaweed.NoFault
			}
			lost.Add(1)
			return seaweed.LostResponse
		}, func() error {
			return errors.Join(atLeast("lost responses to "+file, int(lost.Load()), 2), reports(n, commitFailing))
		})
	}
}

// reports returns nil if a series that begins with the pattern is above zero.
func reports(n *process.Node, series string) error {
	metrics, err := get("http://" + n.HTTP + "/metrics")
	if err == nil && !regexp.MustCompile(`(?m)^`+series+`\S* [0.]*[1-9]`).Match(metrics) {
		return fmt.Errorf("%s is zero on node %d", series, n.NodeID)
	}
	return err
}
