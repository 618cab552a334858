package console

import (
	"fmt"
	"math"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
)

// replicationPreview is what a change of the replication factor would do.
type replicationPreview struct {
	listing[clusteradmin.Reassignment]
	*clusteradmin.ReplicationChange
}

// planReplication plans for the parameter "factor".
func (r *request) planReplication(t *topicLayout) (_ *clusteradmin.ReplicationChange, factor int64, err error) {
	if err := r.outage().Err(); err != nil { // the plan would count dead brokers as live
		return nil, 0, admin.Cannot("plan the change", err, "")
	}
	if factor, err = parseInt("The replication factor", r.arg("factor"), 1, math.MaxInt16); err != nil {
		return nil, 0, err
	}
	change, err := clusteradmin.PlanReplicationChange(r.ctx, r.client, []string{t.Name}, int(factor))
	return change, factor, refusal(err)
}

// showReplication shows the form, and with the parameter "factor" also the preview.
func showReplication(r *request, t *topicLayout) error {
	var preview *replicationPreview
	if r.arg("factor") != "" && r.problem == nil {
		change, _, err := r.planReplication(t)
		if r.problem = r.problemOf(err); err == nil {
			rows := paged(r, sorted(r, change.Reassignments(), reassignmentColumns()))
			preview = &replicationPreview{rows, change}
		}
	}
	return r.render(topicFormPage(t, "topic_replication", "Change replication factor",
		fmt.Sprintf("It is %d now. Clients keep running while replicas are added or removed.", t.Totals().Replicas), preview))
}

// changeReplication plans again, because a replica may have left the ISR since the preview.
func changeReplication(r *request, t *topicLayout) error {
	if err := r.previewAgain("factor"); err != nil {
		return err
	}
	change, factor, err := r.planReplication(t)
	if err != nil {
		return err
	}
	back, changing := link(topicPath, "name", t.Name), int64(len(change.Reassignments()))
	if changing == 0 {
		return r.done(back, "The replication factor is %d already.", factor)
	}
	text := "Each new replica copies its partition. The Reassignments page shows the progress."
	if int(factor) < t.Totals().Replicas {
		text = "The removed replicas are deleted, so the topic survives fewer failures."
	}
	err = r.confirm(confirmation{
		Section: "topics", Title: fmt.Sprintf("Change the replication factor of %s to %d?", t.Name, factor),
		Text: text, Button: "Change replication factor", Cancel: r.linkWith(),
	})
	if err != nil {
		return err
	}
	if err := change.Start(r.ctx, r.client); err != nil {
		return err
	}
	return r.done(back, "Started to reassign %s.", plural(changing, "partition"))
}
