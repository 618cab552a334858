package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/async"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// Status is how serious a Diagnosis is.
type Status string

// The values of Status, and of Diagnosis.Check below, are part of the JSON output of `ottla doctor`.
const (
	StatusOK      Status = "ok"
	StatusNotice  Status = "notice"  // worth knowing, and normal in some setups
	StatusWarning Status = "warning" // works today, but is slow or will fail
	StatusProblem Status = "problem" // something does not work
)

// What a Diagnosis is about.
const (
	checkHealth       = "health"
	checkAddress      = "address"
	checkReplication  = "replication"
	checkStorage      = "storage"
	checkClock        = "clock"
	checkVersion      = "version"
	checkReport       = "report"
	checkCertificates = "certificates"
	checkDescriptors  = "descriptors"
	checkMemory       = "memory"
	checkDisk         = "disk"
	checkDiskKind     = "disk kind"
	checkFsync        = "fsync"
)

var checkOrder = []string{
	checkHealth, checkAddress, checkReplication, checkStorage, checkClock, checkVersion, checkReport,
	checkCertificates, checkDescriptors, checkMemory, checkDisk, checkDiskKind, checkFsync,
}

// Diagnosis is the result of one check of `ottla doctor`.
type Diagnosis struct {
	Check   string `json:"check"`
	Status  Status `json:"status"`
	Node    int32  `json:"node"` // -1: the whole cluster, or this host
	Message string `json:"says"`
	Advice  string `json:"advice,omitempty"` // what to do; empty if Message includes it, or nothing is needed
}

// subject is the node, or the host without one, that diagnoses are about.
type subject int32

const thisHost, wholeCluster = subject(-1), subject(-1)

func (s subject) String() string {
	if s < 0 {
		return "this host"
	}
	return fmt.Sprint("node ", int32(s))
}

func (s subject) finds(check string, status Status, format string, args ...any) Diagnosis {
	return Diagnosis{Check: check, Status: status, Node: int32(s), Message: admin.PlainText(fmt.Sprintf(format, args...))}
}

func (d Diagnosis) advise(format string, args ...any) Diagnosis {
	d.Advice = fmt.Sprintf(format, args...)
	return d
}

// diagnoseTimeout bounds DiagnoseCluster, whose client retries brokers that it cannot reach.
const diagnoseTimeout = 30 * time.Second

// DiagnoseCluster checks a cluster and the hosts of its nodes, and changes nothing. It fails only if
// no seed answers or ctx ends; a check that cannot be made is a diagnosis of its own.
func DiagnoseCluster(ctx context.Context, seeds admin.Seeds) ([]Diagnosis, error) {
	bounded, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	entry, err := enter(bounded, seeds)
	if err != nil {
		return nil, err
	}
	defer entry.close()
	var findings []finding.Finding
	var healthErr error
	var checking sync.WaitGroup
	checking.Go(func() { findings, healthErr = checkWithSetUp(bounded, seeds) })
	all := diagnoseReplication(bounded, entry.probe)
	quorum, _ := entry.askLeader(bounded, firstRoundTimeout) // the health check reports a quorum that does not answer
	nodes := examineAll(bounded, seeds, entry.probe, quorum)
	all = append(all, diagnoseVoters(quorum, len(nodes))...)
	all = append(all, diagnoseVoterRacks(quorum, entry.peers)...)
	checking.Wait()

	all = slices.Concat(all, diagnoseHealth(findings, healthErr, nodes), diagnoseClocks(nodes), diagnoseVersions(nodes),
		diagnoseStores(nodes, healthErr == nil && len(findings) == 0))
	for i := range nodes {
		all = append(all, nodes[i].diagnose(peersOf(nodes, i))...)
	}
	admin.SortStable(all, func(a, b Diagnosis) int {
		return cmp.Compare(slices.Index(checkOrder, a.Check), slices.Index(checkOrder, b.Check))
	})
	return all, ctx.Err()
}

// diagnoseVoters warns of several nodes that all depend on one. q may be nil.
func diagnoseVoters(q *Quorum, nodes int) []Diagnosis {
	if q == nil || len(q.Voters) != 1 || q.facts.Changing || nodes < 2 {
		return nil
	}
	return []Diagnosis{wholeCluster.finds(checkReplication, StatusWarning,
		"node %d is the only voter of the metadata quorum, so the cluster stops with it, and needs "+
			"`ottla cluster recover` or a backup if its disk is lost or replaced", q.Voters[0].ID).
		advise("Run three nodes with the controller role, and leave ottla.quorum.voters at 3 or more")}
}

// diagnoseVoterRacks warns of a rack with a majority of the voters. With fewer than three racks that
// cannot be avoided. q may be nil.
func diagnoseVoterRacks(q *Quorum, brokers []kmsg.DescribeClusterResponseBroker) []Diagnosis {
	if q == nil || len(q.Voters) == 1 || q.facts.Changing {
		return nil
	}
	racks, voters := map[string]bool{}, map[string]int{}
	for _, b := range brokers {
		if b.Rack == nil {
			continue
		}
		racks[*b.Rack] = true
		if q.voter(b.NodeID) != nil {
			voters[*b.Rack]++
		}
	}
	for rack, n := range voters {
		if len(racks) >= 3 && n > len(q.Voters)/2 {
			return []Diagnosis{wholeCluster.finds(checkReplication, StatusWarning,
				"rack %q has %d of the %d voters of the metadata quorum, so the cluster stops with that rack",
				rack, n, len(q.Voters)).
				advise("Run a node with both roles in each rack, and end its drain, if any. " +
					"The votes move by themselves once every voter is healthy and has a broker.rack")}
		}
	}
	return nil
}

// examined is a node that was asked for its report at the address that it advertises.
type examined struct {
	admin.NodeReport
	controllerOnly bool
	unreachable    bool           // Err is from connecting
	store          *status.Broker // nil if the node has none, or has not described it
}

// examineAll asks the brokers and the voters. Each gets a client of its own, so that a failure names
// its cause, and so that the report is not the connection's first request, whose round trip is long.
func examineAll(ctx context.Context, s admin.Seeds, entry *probe, q *Quorum) []examined {
	var nodes []examined
	for _, n := range admin.NodesToAsk(entry.peers) {
		nodes = append(nodes, examined{NodeReport: n, controllerOnly: !entry.isBroker})
	}
	if q != nil {
		for id, address := range q.addresses {
			if !slices.ContainsFunc(nodes, func(n examined) bool { return n.ID == id }) {
				nodes = append(nodes, examined{NodeReport: admin.NodeReport{ID: id, Address: address}, controllerOnly: true})
			}
		}
	}
	admin.Sort(nodes, func(a, b examined) int { return cmp.Compare(a.ID, b.ID) })
	async.Times(len(nodes), func(i int) {
		if n := &nodes[i]; n.Err == nil {
			examine(ctx, s, n)
		}
	})
	return nodes
}

func examine(ctx context.Context, s admin.Seeds, n *examined) {
	p, err := connect(ctx, s, n.Address, admin.ReportTimeout)
	if err != nil {
		n.Err, n.unreachable = admin.Plain(err), true
		return
	}
	defer p.close()
	n.Read(ctx, p.node, false)
	if n.Report != nil && n.Report.ID != n.ID {
		n.Report, n.Err, n.unreachable = nil, fmt.Errorf("node %d answers there", n.Report.ID), true
	}
	if n.Report != nil && n.Report.HasStore {
		// The health check reports a failure.
		if resp, err := storageadmin.AskStorage(ctx, p.node, status.Request{Op: status.Describe, Look: true}); err == nil {
			n.store = resp.Broker
		}
	}
}

// peers is what the checks of one node know about the others.
type peers struct {
	exist bool
	probe float64 // the median of their disks' probes in seconds; 0: not known
}

func peersOf(nodes []examined, own int) peers {
	var probes []float64
	for i, n := range nodes {
		if i != own && n.Report != nil && health.SlowestDisk(n.Report).Seconds > 0 {
			probes = append(probes, health.SlowestDisk(n.Report).Seconds)
		}
	}
	return peers{exist: len(nodes) > 1, probe: health.Median(probes)}
}

// diagnose checks one node.
func (n *examined) diagnose(others peers) []Diagnosis {
	s := subject(n.ID)
	switch {
	case errors.Is(n.Err, admin.ErrFenced):
		return nil // a finding of the health check
	case n.unreachable && n.controllerOnly:
		return []Diagnosis{s.finds(checkReport, StatusNotice,
			"%s is only a controller, and its host was not checked: %s: %v", s, n.Address, n.Err).
			advise("Clients do not need to reach it. Run `ottla doctor --data DIR` on its host")}
	case n.unreachable:
		return []Diagnosis{s.finds(checkAddress, StatusProblem,
			"%s advertises %s, but cannot be reached there from this host: %v", s, n.Address, n.Err).
			advise("Clients on this host cannot use its partitions. If the node runs, check DNS and firewalls, or " +
				"start it with --advertise HOST:PORT (advertised.listeners) set to an address that clients can reach")}
	}
	reached := s.finds(checkAddress, StatusOK, "%s answers at %s", s, n.Address)
	switch {
	case errors.Is(n.Err, admin.ErrNoReport):
		return []Diagnosis{reached, s.finds(checkReport, StatusNotice, "the host of %s was not checked: %v", s, n.Err).
			advise("Run `ottla doctor --data DIR` on its host")}
	case n.Err != nil:
		return []Diagnosis{reached, s.notChecked(checkReport, "the host of "+s.String(), n.Err)}
	}
	return append(diagnoseReport(n.Report, others), reached)
}

// notChecked is the diagnosis of a check whose requests have failed.
func (s subject) notChecked(check, what string, err error) Diagnosis {
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return s.finds(check, StatusWarning, "%s was not checked: no ACL allows it", what).
			advise("Log in as a user with Describe and DescribeConfigs on the cluster, and Describe on all topics")
	}
	return s.finds(check, StatusProblem, "%s could not be checked: %v", what, err)
}

// diagnoseHealth gives each finding the status of its severity.
func diagnoseHealth(findings []finding.Finding, err error, nodes []examined) (all []Diagnosis) {
	if err != nil {
		return []Diagnosis{wholeCluster.notChecked(checkHealth, "the cluster's health", err)}
	}
	findings = slices.DeleteFunc(slices.Clone(findings), func(f finding.Finding) bool {
		hasDiskCheck := func(n examined) bool { return n.ID == f.Node && n.Report != nil }
		return f.Kind == finding.DiskFailing && len(f.Partitions) == 0 && slices.ContainsFunc(nodes, hasDiskCheck)
	})
	for _, f := range findings {
		hasOwnCheck := func(n examined) bool { return n.ID == f.Node && (n.unreachable || n.Report != nil) }
		if f.Kind == finding.Unreachable && slices.ContainsFunc(nodes, hasOwnCheck) {
			continue // the node's own checks say more, and one wrong address can disturb the health check's client
		}
		check := checkHealth
		if f.Kind.IsAboutStorage() {
			check = checkStorage
		}
		all = append(all, subject(f.Node).finds(check, Status(f.Severity), "%s", f.Message))
	}
	if finding.Problems(findings) == 0 {
		all = append(all, wholeCluster.finds(checkHealth, StatusOK,
			"every partition has a leader, and all its replicas are in sync"))
	}
	return all
}

// diagnoseReplication looks for topics that the loss of one node would take offline.
func diagnoseReplication(ctx context.Context, entry *probe) []Diagnosis {
	switch {
	case !entry.isBroker:
		return nil // the health check asks for a broker
	case len(entry.peers) == 1:
		return []Diagnosis{wholeCluster.finds(checkReplication, StatusNotice,
			"the cluster has one broker, so every record has one copy").
			advise("That is fine for development. For data that matters, keep backups or run three nodes")}
	}
	var l layout
	if err := l.readPartitions(ctx, entry.node); err != nil {
		return []Diagnosis{wholeCluster.notChecked(checkReplication, "the replication of topics", err)}
	}
	var topics []string
	for i := range l.partitions {
		if p := &l.partitions[i]; len(p.replicas) == 1 {
			topics = append(topics, p.Topic)
		}
	}
	if topics = slices.Compact(topics); len(topics) == 0 {
		return []Diagnosis{wholeCluster.finds(checkReplication, StatusOK,
			"every partition that you may describe has at least two replicas")}
	}
	example := topics[max(0, slices.IndexFunc(topics, func(name string) bool { return !protocol.IsInternal(name) }))]
	return []Diagnosis{wholeCluster.finds(checkReplication, StatusWarning,
		"%s would go offline with one node, and be lost with its disk, for lack of a second replica: %s",
		admin.Quantity(len(topics), "topic"), admin.Abbreviate(topics)).
		advise("Add replicas, as with `ottla topic alter %s`",
			admin.ShellName(example, fmt.Sprint("--replication-factor ", min(len(entry.peers), 3))))}
}
