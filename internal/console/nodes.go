package console

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/report"
)

func nodeRoutes() []route {
	return []route{
		get("/console/nodes", listNodes),
		get("/console/node", withNode(showNode)),
		post("/console/node/drain", withNode(drainNode), nil),
		post("/console/node/undo", withNode(returnNodeToService), nil),
		post("/console/node/decommission", withNode(decommissionNode), nil),
	}
}

func listNodes(r *request) error {
	nodes, err := clusteradmin.DescribeNodes(r.ctx, r.client, r.watch.Survey())
	if err != nil {
		return err
	}
	nodes = sorted(r, nodes, nodeColumns())
	return r.render(page{Template: "nodes", Section: "nodes", Title: "Nodes", Data: paged(r, nodes)})
}

func (r *request) nodeArg() (int32, error) {
	id, err := parseInt("The node id", r.arg("id"), 0, math.MaxInt32)
	return int32(id), err
}

func decommissionKey(id int32) string { return fmt.Sprint("decommission ", id) }

func showNode(r *request, id int32) error {
	nodes, err := clusteradmin.DescribeNodes(r.ctx, r.client, r.watch.Survey())
	if err != nil {
		return err
	}
	data := struct {
		State    *clusteradmin.NodeState // nil once a decommission has removed the node
		Report   *report.Node            // nil if the node does not answer
		Replicas listing[clusteradmin.NodeReplica]
		Moving   int // leaderships that a drain has yet to move
		StillLed string
		Job      *jobStatus
		Waits    []string
	}{Job: r.jobStatus(decommissionKey(id))}
	if at := slices.IndexFunc(nodes, func(n *clusteradmin.NodeState) bool { return n.ID == id }); at >= 0 {
		n := nodes[at]
		data.State, data.Replicas, data.Report = n, paged(r, sorted(r, n.Replicas, replicaColumns())), r.nodeReport(id)
		data.Moving, data.StillLed = n.Leaderships-len(n.StillLed), admin.Abbreviate(n.StillLed)
		if n.Decommissioning || n.Drained && data.Moving > 0 {
			data.Waits = r.waits(id)
		}
	} else if data.Job == nil {
		return notFound("The cluster has no node %d.", id)
	}
	return r.render(page{Template: "node", Section: "nodes", Title: fmt.Sprint("Node ", id), Data: data,
		Crumbs: []crumb{{"Nodes", "/console/nodes"}}})
}

// nodeReport returns what a node says about itself, or nil: the page is most needed when it is silent.
func (r *request) nodeReport(id int32) *report.Node {
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	if reports, err := admin.ReadReports(ctx, r.client, false); err == nil {
		for _, n := range reports.Nodes {
			if n.ID == id {
				return n.Report
			}
		}
	}
	return nil
}

func nodeLink(id int32) string { return link("/console/node", "id", id) }

func drainNode(r *request, id int32) error {
	err := r.confirm(confirmation{
		Section: "nodes", Title: fmt.Sprintf("Drain node %d?", id), Button: "Drain node", Cancel: nodeLink(id),
		Text: "Its leaderships move to other brokers. It keeps its replicas in sync but gets no new ones, " +
			"also after a restart, until you return it to service.",
	})
	if err != nil {
		return err
	}
	if err := clusteradmin.StartDrain(r.ctx, r.client, id); err != nil {
		return refusal(err)
	}
	return r.done(nodeLink(id), "Started to drain node %d.", id)
}

func returnNodeToService(r *request, id int32) error {
	if err := clusteradmin.EndDrain(r.ctx, r.client, id); err != nil {
		return err
	}
	r.console.jobs.stop(decommissionKey(id))
	switch down, err := clusteradmin.IsDown(r.ctx, r.client, id); {
	case err != nil:
		return refusal(err)
	case down:
		return r.done(nodeLink(id), "Node %d is no longer drained, but it is down.", id)
	}
	return r.done(nodeLink(id), "Node %d is back in service.", id)
}

func decommissionNode(r *request, id int32) error {
	question := confirmation{
		Section: "nodes", Title: fmt.Sprintf("Decommission node %d?", id), Button: "Decommission node",
		Cancel: nodeLink(id), Type: fmt.Sprint(id), Text: "This removes the node from the cluster, in these steps:",
		Details: []string{
			"Its replicas move to other brokers.", "Another controller gets its vote, if it has one.",
			"The node's page tells you when to stop it.", "Once it has stopped, it is unregistered.",
		},
	}
	if int32(r.console.Node) == id {
		question.Details[3] = "This node serves the console, so finish the last step on the console of another node."
	}
	if err := r.confirm(question); err != nil {
		return err
	}
	return r.startJob(decommissionKey(id), nodeLink(id), "Checking the cluster.", func(j jobRun) (string, error) {
		total := 0
		err := clusteradmin.Decommission(j.ctx, j.client, id, func(p clusteradmin.DecommissionProgress) {
			total = max(total, p.Replicas)
			j.report(decommissionStatus(id, p, total))
		})
		return fmt.Sprintf("Node %d has been removed from the cluster.", id), refusal(err)
	})
}

// decommissionStatus describes a step. total is the number of replicas that the node had.
func decommissionStatus(id int32, p clusteradmin.DecommissionProgress, total int) jobStatus {
	switch p.Step {
	case clusteradmin.MovingReplicas:
		return jobStatus{Done: total - p.Replicas, Total: total,
			Text: fmt.Sprintf("Moving replicas away: node %d still holds %s.", id, plural(int64(p.Replicas), "replica"))}
	case clusteradmin.AwaitingShutdown:
		return jobStatus{Waiting: true, Text: fmt.Sprintf("Stop node %d now. It is then unregistered.", id)}
	}
	return jobStatus{Text: fmt.Sprintf("Node %d holds no replicas. Do not stop it yet.", id)}
}
