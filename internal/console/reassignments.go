package console

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
)

func reassignmentRoutes() []route {
	return []route{
		get("/console/reassignments", listReassignments),
		post("/console/reassignment/cancel", cancelReassignment, nil),
		get("/console/balance", showBalancePlan),
		post("/console/balance", balance, nil),
		post("/console/balance/stop", stopBalance, nil),
	}
}

const balanceKey = "balance"

func listReassignments(r *request) error {
	all, err := clusteradmin.ListReassignments(r.ctx, r.client)
	if err != nil {
		return err
	}
	found := slices.DeleteFunc(all, func(m clusteradmin.Reassignment) bool { return !r.matches(m.String()) })
	return r.render(page{Template: "reassignments", Section: "reassignments", Title: "Reassignments", Data: struct {
		listing[clusteradmin.Reassignment]
		Job   *jobStatus
		Waits []string
	}{paged(r, sorted(r, found, reassignmentColumns())), r.jobStatus(balanceKey), r.waits(clusteradmin.AnyNode)}})
}

// waits returns the sentences that say why the controller's work for a node stands still.
func (r *request) waits(node int32) []string {
	if r.outage().Stale() { // the banner gives the reason
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, brokerTimeout)
	defer cancel()
	sentences, err := clusteradmin.ExplainWaits(ctx, r.client, node)
	if err != nil {
		sentences = []string{admin.Cannot("ask the active controller whether work is waiting", err, "").Error()}
	}
	for i, sentence := range sentences {
		sentences[i] = asSentence(sentence) + "."
	}
	return sentences
}

func cancelReassignment(r *request) error {
	tp, err := r.partitionArg()
	if err != nil {
		return err
	}
	err = r.confirm(confirmation{
		Section: "reassignments", Title: "Cancel the reassignment of " + tp.String() + "?",
		Text:   "The partition keeps its old replicas, and what has been copied so far is deleted.",
		Button: "Cancel reassignment", Cancel: "/console/reassignments",
	})
	if err != nil {
		return err
	}
	if err := clusteradmin.CancelReassignment(r.ctx, r.client, tp); err != nil {
		return err
	}
	return r.done("/console/reassignments", "Cancelled the reassignment of %s.", tp)
}

func showBalancePlan(r *request) error {
	if err := r.outage().Err(); err != nil { // the plan would count dead brokers as live
		return admin.Cannot("plan the balancing", err, "")
	}
	moves, err := clusteradmin.PlanBalance(r.ctx, r.client, false)
	if err != nil {
		return err
	}
	moves = sorted(r, moves, moveColumns())
	return r.render(page{
		Template: "balance", Section: "reassignments", Title: "Balance the cluster", Data: paged(r, moves),
		Subtitle: "The moves that would spread replicas and preferred leaders evenly over the brokers.",
		Crumbs:   []crumb{{"Reassignments", "/console/reassignments"}},
	})
}

func balance(r *request) error {
	err := r.confirm(confirmation{
		Section: "reassignments", Title: "Balance the cluster?", Button: "Balance", Cancel: "/console/balance",
		Text: "Replicas are copied between brokers, a few at a time, until the load is even. The plan is made " +
			"again after each batch. This replaces manual reassignments, and ends any pause of automatic balancing. " +
			"Topics that were created with an explicit assignment stay where they are.",
	})
	if err != nil {
		return err
	}
	return r.startJob(balanceKey, "/console/reassignments", "Balancing.", func(j jobRun) (string, error) {
		moved := 0
		done, err := clusteradmin.Balance(j.ctx, j.client, false, func(replicas int) {
			j.report(jobStatus{Text: fmt.Sprintf("Balancing: %s moved, %d more under way.",
				plural(int64(moved), "replica"), replicas)})
			moved += replicas
		})
		changes := fmt.Sprintf("%s moved, %s changed", plural(int64(done.Replicas), "replica"),
			plural(int64(done.PreferredLeaders), "preferred leader"))
		if len(done.Pinned) > 0 {
			return changes + ", but " + done.Obstacle() + ".", err
		}
		return "The cluster is balanced: " + changes + ".", err
	})
}

// stopBalance lets the reassignments in progress go on, and starts no further ones.
func stopBalance(r *request) error {
	if r.jobStatus(balanceKey) == nil {
		return notFound("You have not started balancing on this node.")
	}
	r.console.jobs.stop(balanceKey)
	return r.done("/console/reassignments", "Stopped balancing. Reassignments that have begun go on.")
}
