package console

import (
	"fmt"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/protocol"
)

// trimPreview is what deleting records would do.
type trimPreview struct {
	listing[storageadmin.PartitionTrim]
	Deleted, Kept int64
	// Trims holds "PARTITION START NEW-START" for each partition that loses records. The form posts them
	// back, so that records which arrive after the preview stay.
	Trims string
}

// topicFormPage is the frame of a form below a topic's pages.
func topicFormPage(t *topicLayout, template, title, subtitle string, data any) page {
	return page{Template: template, Section: "topics", Title: title, Subtitle: subtitle, Data: data,
		Crumbs: []crumb{{"Topics", topicsPath}, {t.Name, link(topicPath, "name", t.Name)}}}
}

// showTrim shows the form, and with the parameter "before" also the preview.
func showTrim(r *request, t *topicLayout) (err error) {
	var preview *trimPreview
	if r.arg("before") != "" && r.problem == nil {
		preview, err = r.previewTrim(t)
		r.problem = r.problemOf(err)
	}
	return r.render(topicFormPage(t, "topic_trim", "Delete records",
		"Deletes the oldest records of each partition. Nothing changes until you confirm the preview.", preview))
}

func (r *request) previewTrim(t *topicLayout) (*trimPreview, error) {
	choice, value := r.arg("before"), strings.TrimSpace(r.arg("value"))
	if choice == "end" && value != "" {
		return nil, badInput("To delete all records, leave the offset or time empty.")
	}
	before, err := resetPosition(choice, value)
	if err != nil {
		return nil, err
	}
	var chosen []int32
	for text := range strings.FieldsSeq(strings.ReplaceAll(r.arg("partitions"), ",", " ")) {
		p, err := t.partition(text)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, p.Partition)
	}
	plan, err := storageadmin.PlanTrim(r.ctx, r.client, t.Name, chosen, admin.Position{Text: before, Name: "Offset"})
	if err != nil {
		return nil, refusal(err)
	}
	preview := &trimPreview{}
	var trims []string
	for _, p := range plan {
		if preview.Kept += p.Kept(); p.Deleted() > 0 {
			preview.Deleted += p.Deleted()
			trims = append(trims, fmt.Sprint(p.Partition, p.Start, p.NewStart))
		}
	}
	preview.Trims, preview.listing = strings.Join(trims, ","), paged(r, sorted(r, plan, trimColumns()))
	return preview, nil
}

// postedTrims reads trimPreview.Trims, and counts the records that are still there.
func (r *request) postedTrims(t *topicLayout) (plan []storageadmin.PartitionTrim, deleted int64, _ error) {
	var partitions []int32
	for entry := range strings.SplitSeq(r.field("trims"), ",") {
		var p storageadmin.PartitionTrim
		_, err := fmt.Sscan(entry, &p.Partition, &p.Start, &p.NewStart)
		if err != nil || p.Start < 0 || p.NewStart < p.Start {
			return nil, 0, badInput("The form has no valid offsets. Preview the deletion again.")
		}
		plan, partitions = append(plan, p), append(partitions, p.Partition)
	}
	logs, err := admin.Position{Text: "start"}.Resolve(r.ctx, r.adm, t.Name, partitions)
	if err != nil {
		return nil, 0, refusal(err)
	}
	for _, p := range plan {
		deleted += max(p.NewStart-logs[p.Partition].Next, 0)
	}
	return plan, deleted, nil
}

func trimTopic(r *request, t *topicLayout) error {
	if err := r.previewAgain("before", "value", "partitions"); err != nil {
		return err
	}
	if err := r.outage().Err(); err != nil { // leaders would wait for dead replicas that nothing can fence
		return admin.ToDelete.Topic(t.Name).Cannot("delete records of topic", err, "")
	}
	plan, deleted, err := r.postedTrims(t)
	if err != nil {
		return err
	}
	records := plural(deleted, "record")
	question := confirmation{
		Section: "topics", Title: fmt.Sprintf("Delete %s of %s?", records, t.Name), Button: "Delete records",
		Text: "They are deleted from every replica, also if a group or queue has not consumed them. This cannot be undone.",
		Type: t.Name, Cancel: r.linkWith(),
	}
	if deleted > 0 { // otherwise the trim only has every replica confirm the start
		if err := r.confirmDeletion(t, question); err != nil {
			return err
		}
	}
	if _, err := storageadmin.Trim(r.ctx, r.client, t.Name, plan, protocol.DeleteOverrides{}); err != nil {
		return err
	}
	if deleted == 0 {
		return r.done(link(topicPath, "name", t.Name), "Nothing was deleted: these records were already gone.")
	}
	return r.done(link(topicPath, "name", t.Name), "Deleted %s.", records)
}
