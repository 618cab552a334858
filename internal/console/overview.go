package console

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/internal/meta/team"
)

const (
	healthPath = Prefix + "health"
	// The health check reads every replica, and takes seconds if nodes are down. So the overview waits
	// only briefly for it, and only in a small cluster. Its script then loads the health page.
	inlineHealthTimeout    = 150 * time.Millisecond
	inlineHealthPartitions = 2000
	maxShownFindings       = 20
	// quorumTimeout bounds the wait for the list of controllers, which needs a quorum.
	quorumTimeout = time.Second
)

func overviewRoutes() []route {
	return []route{
		get("/{$}", showOverview), get(healthPath, showHealth), get(firstStepsPath, showFirstSteps),
		get(Prefix+"outage", showOutage),
	}
}

// healthSummary is the argument of the template "health". The zero value means "not checked yet".
type healthSummary struct {
	Checked, Denied bool
	Problems        int
	Caveat          string // see finding.Caveat
	Findings        []shownFinding
	More            int // findings that are left out
	Failure         *problem
}

type shownFinding struct {
	finding.Finding
	Tone string
}

// findings skips the timeouts of the health check for the overview, if the request knows already that
// the quorum is lost. The health page waits for them, to name every node that does not answer.
func (r *request) findings(ctx context.Context, brief bool) ([]finding.Finding, error) {
	if findings, lost := r.outage().LostQuorum(); lost && brief {
		return findings, nil
	}
	return clusteradmin.CheckHealth(ctx, r.seeds())
}

func (r *request) checkHealth(ctx context.Context, limit int) healthSummary {
	findings, err := r.findings(ctx, limit == maxShownFindings)
	h := healthSummary{Checked: true, Denied: denied(err), Failure: r.problemOf(err)}
	h.Problems, h.More = finding.Problems(findings), max(0, len(findings)-limit)
	h.Caveat = finding.Caveat(findings)
	tones := map[finding.Severity]string{finding.Problem: "bad", finding.Warning: "warn", finding.Notice: "info"}
	for _, f := range findings[:len(findings)-h.More] {
		f.Message = asSentence(admin.PlainText(f.Message))
		h.Findings = append(h.Findings, shownFinding{f, tones[f.Severity]})
	}
	return h
}

// showHealth lists up to ten times as many findings as the overview, whose script also loads it.
func showHealth(r *request) error {
	r.watch.Persist() // the check has timeouts of its own, and is there to find a lost quorum
	limit := maxShownFindings
	if r.arg("brief") == "" {
		limit *= 10
	}
	return r.render(page{
		Template: "health", Section: "overview", Title: "Health", Crumbs: []crumb{{"Overview", "/"}},
		Data: r.checkHealth(r.ctx, limit),
	})
}

// overview is the data of the first page.
type overview struct {
	ClusterID                string
	Health                   healthSummary
	Nodes                    []*overviewNode
	Brokers, BrokersUp       int
	Topics, Partitions       int
	Offline, UnderReplicated int
	Unreachable              int
	Groups                   int                        // -1: not known
	Store                    *storageadmin.StoreSummary // nil without an object store
	Charts                   []chart
	Ranges                   []tab
	Denied                   bool          // the user may not describe the cluster
	OwnTeams                 []team.Status // of such a user
	FirstSteps               *firstSteps   // in place of the totals and charts, if the cluster is unused
}

// overviewNode is a row of the overview's table of nodes.
type overviewNode struct {
	admin.NodeReport
	Controller        bool // the active one
	ControllerOnly    bool
	Leaders, Replicas int
	SteppedAside      *report.SteppedAside
}

func (n *overviewNode) Down() bool { return errors.Is(n.Err, admin.ErrFenced) }

// Silent reports whether the node counts as live, but has not answered.
func (n *overviewNode) Silent() bool {
	return n.Err != nil && !n.Down() && !denied(n.Err)
}

type overviewDisk struct {
	report.Disk
	UsedBytes int64
	Tone      string
}

func (n *overviewNode) Disks() (disks []overviewDisk) {
	if n.Report == nil {
		return nil
	}
	for _, d := range n.Report.Disks {
		disk := overviewDisk{Disk: d, UsedBytes: d.TotalBytes - d.FreeBytes}
		if d.Full {
			disk.Tone = "bad"
		} else if d.FreeBytes < d.TotalBytes/10 {
			disk.Tone = "warn"
		}
		disks = append(disks, disk)
	}
	return disks
}

func showOverview(r *request) error {
	o := &overview{Groups: -1}
	var reports *admin.Reports
	var reportsErr error
	var cluster *clusteradmin.Cluster
	var reading sync.WaitGroup
	reading.Go(func() {
		if reports, reportsErr = admin.ReadReports(r.ctx, r.client, true); reportsErr == nil {
			o.Store = storageadmin.SummarizeStore(r.ctx, r.client, reports.Nodes)
		}
	})
	reading.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, quorumTimeout)
		defer cancel()
		cluster, _ = clusteradmin.DescribeCluster(ctx, r.client, r.outage()) // the health check explains a failure
	})
	reading.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, quorumTimeout)
		defer cancel()
		if groups, err := groupadmin.ListGroups(ctx, r.client, nil, nil); err == nil { // likewise
			o.Groups = len(groups)
		}
	})
	topics, err := r.readTopics()
	for _, t := range topics {
		o.Partitions += len(t.Partitions)
	}
	if err == nil && (o.Partitions <= inlineHealthPartitions || r.outage().Stale()) && !r.fromScript() {
		ctx, cancel := context.WithTimeout(r.ctx, inlineHealthTimeout)
		if health := r.checkHealth(ctx, maxShownFindings); ctx.Err() == nil {
			o.Health = health
		}
		cancel()
	}
	reading.Wait()
	if err = cmp.Or(err, reportsErr); err != nil {
		return err
	}
	o.countPartitions(topics) // after the reports, which find the brokers that do not answer
	o.addNodes(reports.Nodes, cluster, topics)
	o.Nodes = sorted(r, o.Nodes, overviewColumns())
	if o.Denied {
		if o.OwnTeams, err = r.ownTeams(); err != nil {
			return err
		}
	}
	if o.unused(reports.History) && !r.outage().Stale() {
		if o.FirstSteps, err = r.firstSteps(topics); err != nil {
			return err
		}
	} else {
		o.addCharts(r, reports.History)
	}
	return r.render(page{Template: "overview", Section: "overview", Title: "Overview", Data: o})
}

// unused reports whether the totals and charts have nothing to tell. ACLs may hide every topic of a busy
// cluster, so it also looks at the traffic.
func (o *overview) unused(history []report.Point) bool {
	troubled := o.BrokersUp < o.Brokers || o.Offline+o.Unreachable+o.UnderReplicated > 0
	traffic := slices.ContainsFunc(history, func(p report.Point) bool { return p.BytesIn+p.BytesOut > 0 })
	return o.Topics == 0 && o.Groups <= 0 && !o.Denied && !troubled && !traffic
}

func (o *overview) countPartitions(topics []*topicLayout) {
	for _, t := range topics {
		totals := t.Totals()
		o.Unreachable += totals.Unreachable
		o.Offline += totals.Offline
		o.UnderReplicated += totals.UnderReplicated
		if !t.Internal {
			o.Topics++
		}
	}
}

// addNodes lists the brokers, and the controllers if cluster is not nil.
func (o *overview) addNodes(brokers []admin.NodeReport, cluster *clusteradmin.Cluster, topics []*topicLayout) {
	byID := map[int32]*overviewNode{}
	for _, b := range brokers {
		n := &overviewNode{NodeReport: b, SteppedAside: clusteradmin.SteppedAside(brokers, b.ID)}
		o.Nodes, byID[b.ID], o.Denied = append(o.Nodes, n), n, o.Denied || denied(b.Err)
		if o.Brokers++; !n.Down() && !n.Silent() {
			o.BrokersUp++
		}
	}
	if cluster != nil {
		o.ClusterID = cluster.ID
		for _, n := range cluster.Nodes {
			if byID[n.ID] == nil {
				described := admin.NodeReport{ID: n.ID, Address: n.Address}
				byID[n.ID] = &overviewNode{NodeReport: described, ControllerOnly: true}
				o.Nodes = append(o.Nodes, byID[n.ID])
			}
			byID[n.ID].Controller = n.ID == cluster.Controller
		}
	}
	admin.Sort(o.Nodes, func(a, b *overviewNode) int { return cmp.Compare(a.ID, b.ID) })
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if n := byID[id]; n != nil {
					if n.Replicas++; id == p.Leader {
						n.Leaders++
					}
				}
			}
		}
	}
}

func (o *overview) addCharts(r *request, history []report.Point) {
	var length time.Duration
	if len(history) > 0 {
		length = time.Since(history[0].Time)
	}
	for i, p := range history {
		// A broker that has restarted, or is down, has taken its groups' earlier lag with it.
		if p.Nodes < o.BrokersUp || (p.Nodes < o.Brokers && p.Lag == 0) {
			history[i].Lag = report.UnknownLag
		}
	}
	span, ranges := r.chooseSpan(length)
	o.Charts, o.Ranges = historyCharts(history, span, time.Now()), ranges
	markPartial(o.Charts, o.BrokersUp, o.Brokers)
}
