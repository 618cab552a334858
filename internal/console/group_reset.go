package console

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/protocol"
)

type resetRow struct {
	kadm.Offset
	Before       int64 // -1: none
	Again, Skips int64 // records; one of them is 0
}

// resetPreview is what a reset would do.
type resetPreview struct {
	Rows         []resetRow
	Pager        pager
	Again, Skips int64
	ServesLeases bool
	Reach        string
	// Offsets holds every new offset as "TOPIC PARTITION OFFSET", with commas between them. The form
	// posts it back, so that the reset commits what was shown even if the topic has grown since.
	Offsets string
	// TopicIDs holds "TOPIC IDENTITY" for each topic, because the offsets mean nothing in a new topic.
	TopicIDs []string
}

// showReset shows the form, and with the parameter "to" also the preview.
func showReset(r *request, g groupadmin.ListedGroup) (err error) {
	var preview *resetPreview
	if r.arg("to") != "" && r.problem == nil {
		preview, err = r.previewReset(g.Group)
		r.problem = r.problemOf(err)
	}
	return r.render(page{
		Template: "group_reset", Section: "groups", Title: "Reset offsets", Data: preview,
		Subtitle: "Nothing changes until you apply the preview.",
		Crumbs:   []crumb{{"Groups", "/console/groups"}, {g.Group, link("/console/group", "name", g.Group)}},
	})
}

func (r *request) previewReset(group string) (*resetPreview, error) {
	value := strings.TrimSpace(r.arg("value"))
	if needsNoValue(r.arg("to")) && value != "" {
		if _, err := parseInt("", value, math.MinInt64, math.MaxInt64); err == nil {
			return nil, badInput("Choose whether %s is an offset, a number of records or a time.", value)
		}
		r.query.Set("to", "time") // the form and the preview show this choice
		r.http.URL.RawQuery = r.query.Encode()
	}
	to, err := resetPosition(r.arg("to"), value)
	if err != nil {
		return nil, err
	}
	topics := strings.Fields(strings.ReplaceAll(r.arg("topics"), ",", " "))
	var partitions []int32
	for text := range strings.FieldsSeq(strings.ReplaceAll(r.arg("partitions"), ",", " ")) {
		index, err := parseInt("A partition", text, 0, math.MaxInt32)
		if err != nil {
			return nil, err
		}
		partitions = append(partitions, int32(index))
	}
	position := admin.Position{Text: to, Name: "offset"}
	plan, err := groupadmin.PlanReset(r.ctx, r.client, group, topics, position, groupadmin.LogStart, partitions...)
	if errors.Is(err, groupadmin.ErrNoOffsets) {
		return nil, badInput("The group has no offsets yet. Name the topics to reset.")
	}
	if err != nil {
		return nil, refusal(err)
	}
	if err := r.observeOffsets(plan); err != nil {
		return nil, err
	}
	p := &resetPreview{ServesLeases: plan.ServesLeases}
	if plan.Members > 0 || plan.NeverJoined {
		p.Reach = plan.Reach()
	}
	planned, err := r.readTopics(slices.Collect(maps.Keys(plan.After))...)
	if err != nil {
		return nil, err
	}
	for _, t := range planned {
		p.TopicIDs = append(p.TopicIDs, t.Name+" "+t.identity())
	}
	var encoded []string
	for _, o := range plan.After.Sorted() {
		row := resetRow{Offset: o, Before: -1}
		if before := plan.Previous(o.Topic, o.Partition); before.At >= 0 {
			row.Before, row.Again, row.Skips = before.At, max(before.At-o.At, 0), max(o.At-before.At, 0)
		}
		p.Rows, p.Again, p.Skips = append(p.Rows, row), p.Again+row.Again, p.Skips+row.Skips
		encoded = append(encoded, fmt.Sprintf("%s %d %d", o.Topic, o.Partition, o.At))
	}
	p.Offsets = strings.Join(encoded, ",")
	p.Rows, p.Pager = paginate(r, sorted(r, p.Rows, resetColumns()))
	return p, nil
}

func needsNoValue(choice string) bool { return choice == "start" || choice == "end" }

// observeOffsets notes the offsets that a reset replaces, from which its preview has counted. Those of a running group
// keep changing, so its confirmation counts again instead.
func (r *request) observeOffsets(plan groupadmin.ResetPlan) error {
	if plan.Members > 0 {
		return nil
	}
	before := map[string]int64{}
	plan.After.Each(func(o kadm.Offset) {
		before[admin.PartitionName(o.Topic, o.Partition)] = plan.Before[o.Topic][o.Partition].At
	})
	return r.observe(subject{change: "The group's offsets have changed", state: before})
}

// resetPosition turns the form's choice into the text of an admin.Position.
func resetPosition(choice, value string) (string, error) {
	switch choice {
	case "start", "end":
		return choice, nil
	case "offset":
		n, err := parseInt("The offset", value, 0, math.MaxInt64)
		return fmt.Sprint(n), err
	case "back":
		n, err := parseInt("The number of records", value, 1, math.MaxInt64)
		return fmt.Sprint(-n), err
	case "time":
		t, err := parseTime(value)
		return "@" + t.Format(time.RFC3339Nano), err
	}
	return "", badInput("Choose a position from the list.")
}

func (r *request) checkPreviewedTopics() error {
	identities := map[string]string{}
	for _, entry := range r.http.PostForm["topic-id"] {
		name, identity, _ := strings.Cut(entry, " ")
		identities[name] = identity
	}
	if len(identities) == 0 {
		return nil
	}
	topics, err := r.readTopics(slices.Collect(maps.Keys(identities))...)
	for _, t := range topics {
		err = cmp.Or(err, t.checkSame(identities[t.Name], "Nothing was changed. Preview the reset again."))
	}
	return err
}

// postedOffsets reads the form of a preview, or that of an undo.
func (r *request) postedOffsets() (kadm.Offsets, error) {
	if lists := r.http.PostForm["undo"]; len(lists) > 0 {
		offsets, err := groupadmin.ParseOffsets(lists)
		return offsets, refusal(err)
	}
	var offsets kadm.OffsetsList
	for entry := range strings.SplitSeq(r.field("offsets"), ",") {
		o := kadm.Offset{LeaderEpoch: -1}
		if _, err := fmt.Sscanf(entry, "%s %d %d", &o.Topic, &o.Partition, &o.At); err != nil || o.At < 0 {
			return nil, badInput("The form holds no valid preview. Preview the reset again.")
		}
		offsets = append(offsets, o)
	}
	return offsets.Offsets(), nil
}

// maxUndoBytes bounds the undos that a node remembers. The old offsets can be too many for a URL or a cookie.
const maxUndoBytes = 4 << 20

// resetUndo is the way back from a reset.
type resetUndo struct {
	Command, Caveat string
	Lists           []string // for groupadmin.ParseOffsets
	TopicIDs        []string // as in resetPreview
}

// undoKey shows an undo only to its user, and only on the page that follows the reset.
type undoKey struct {
	user         protocol.Principal
	group, token string
}

// rememberUndo returns the URL of the page that shows the undo.
func (r *request) rememberUndo(group string, plan groupadmin.ResetPlan) string {
	undo := &resetUndo{Command: plan.UndoCommand(group), Caveat: plan.UndoCaveat(), Lists: plan.Undo()}
	const overhead = 256
	size := overhead + 2*len(undo.Command)
	for _, id := range r.http.PostForm["topic-id"] {
		undo.TopicIDs = append(undo.TopicIDs, strings.Clone(id)) // or it keeps the whole form
		size += overhead + len(id)
	}
	key := undoKey{r.caller.Principal, group, rand.Text()}
	r.console.undos.Put(key, undo, size)
	return link("/console/group", "name", group, "undo", key.token)
}

// askAbout adds the records that a running group gets because it has no valid offset in their partitions.
func (c *confirmation) askAbout(u groupadmin.Uncommitted) {
	if u.IsInDoubt() {
		c.Details = append(c.Details, u.Outcome()+" If its consumers began at the end, that includes records from "+
			"before they were started. To leave those out, first reset these partitions to that time.")
	}
}

func applyReset(r *request, g groupadmin.ListedGroup) error {
	if needsNoValue(r.field("to")) && r.field("value") == r.arg("value") {
		r.http.PostForm.Set("value", "") // it is left over from the previous choice
	}
	if err := r.previewAgain("to", "value", "topics", "partitions"); err != nil {
		return err
	}
	offsets, err := r.postedOffsets()
	if err != nil {
		return err
	}
	if err := r.checkPreviewedTopics(); err != nil {
		return err
	}
	plan, err := groupadmin.PlanExactReset(r.ctx, r.client, g.Group, offsets, groupadmin.LogStart)
	if err != nil {
		return refusal(err)
	}
	if err := r.observeOffsets(plan); err != nil {
		return err
	}
	question := confirmation{Section: "groups", Title: "Reset the offsets?", Button: "Reset", Cancel: r.linkWith()}
	question.askAbout(plan.Uncommitted)
	if err := r.confirmLoss(question, func() []string { return loss.ForecastReset(r.ctx, r.client, plan) }); err != nil {
		return err
	}
	if err := groupadmin.ApplyReset(r.ctx, r.client, g.Group, plan); err != nil {
		return refusal(err)
	}
	notice := fmt.Sprintf("Reset the offsets of %s.", plural(int64(len(offsets.Sorted())), "partition"))
	if len(plan.OutOfRange) > 0 {
		notice += " The new offset is outside the log of " + admin.Abbreviate(plan.OutOfRange) + "."
	}
	return r.done(r.rememberUndo(g.Group, plan), "%s", notice)
}
