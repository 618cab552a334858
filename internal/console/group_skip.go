package console

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"ottla/internal/admin/groupadmin"
	"ottla/protocol"
)

// showSkip asks for the offset of the record. It proposes the first record from the parameter "offset" on.
func showSkip(r *request, g groupadmin.ListedGroup) error {
	tp, offset, err := r.skipTarget(r.arg("offset"))
	if err != nil {
		return err
	}
	end, err := r.beginScan()
	if err != nil {
		return err
	}
	defer end()
	return r.render(page{
		Template: "group_skip", Section: "groups", Title: "Skip a record of " + tp.String(),
		Data:     strconv.FormatInt(groupadmin.NextRecord(r.ctx, r.client, tp, offset, math.MaxInt64), 10),
		Subtitle: "Take its offset from the consumer's log.",
		Crumbs:   []crumb{{"Groups", "/console/groups"}, {g.Group, link("/console/group", "name", g.Group)}},
	})
}

func (r *request) skipTarget(offsetText string) (protocol.TopicPartition, int64, error) {
	partition, partitionErr := parseInt("The partition", r.arg("partition"), 0, math.MaxInt32)
	offset, offsetErr := parseInt("The offset", offsetText, 0, math.MaxInt64-1)
	tp := protocol.TopicPartition{Topic: r.arg("topic"), Partition: int32(partition)}
	return tp, offset, cmp.Or(partitionErr, offsetErr)
}

func (r *request) planSkip(group string) (groupadmin.SkipPlan, error) {
	tp, offset, err := r.skipTarget(r.field("offset"))
	if err != nil {
		return groupadmin.SkipPlan{}, err
	}
	end, err := r.beginScan()
	if err != nil {
		return groupadmin.SkipPlan{}, err
	}
	defer end()
	plan, err := groupadmin.PlanSkip(r.ctx, r.client, group, tp, offset, groupadmin.LogStart)
	if err != nil {
		return plan, refusal(err)
	}
	return plan, r.observe(subject{
		change: "The group's offset or its topic has changed", state: []any{plan.Committed, plan.TopicID},
	})
}

func applySkip(r *request, g groupadmin.ListedGroup) error {
	plan, err := r.planSkip(g.Group)
	if err != nil {
		return err
	}
	question := confirmation{
		Section: "groups", Title: "Skip this record?", Button: "Skip", Cancel: link("/console/group", "name", g.Group),
		Text: "The record at " + plan.DescribeRecord() + ".", Details: []string{groupadmin.StuckCaution, plan.Reach()},
	}
	notice := fmt.Sprintf("Skipped the record at offset %d.", plan.Record.Offset)
	if preceding := plan.Preceding(); preceding != "" {
		question.Type = fmt.Sprint("from ", plan.First)
		question.Details = append(question.Details, "The group has not committed "+preceding+", and skips them too. "+
			"Go on only if its consumer has processed them.")
		notice = fmt.Sprintf("Skipped the records at offsets %d to %d.", plan.First, plan.Record.Offset)
	}
	if plan.OnlyRejoins() {
		question.Details = append(question.Details, "The group has already committed this record, so its offset stays.")
		notice = "The members are rejoining. The group's offset has not changed."
	}
	question.askAbout(plan.Uncommitted)
	if err := r.confirm(question); err != nil {
		return err
	}
	if err := groupadmin.ApplySkip(r.ctx, r.client, g.Group, plan); err != nil {
		return refusal(err)
	}
	topic := topicLayout{Name: plan.Record.Topic, ID: plan.TopicID}
	r.http.PostForm.Set("topic-id", topic.Name+" "+topic.identity()) // for the undo
	return r.done(r.rememberUndo(g.Group, plan.ResetPlan), "%s", notice)
}
