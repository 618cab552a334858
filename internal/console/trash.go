package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/trash"
)

const trashPath = Prefix + "trash"

func trashRoutes() []route {
	withTrashed := resolving((*request).findTrashed)
	return []route{
		get(trashPath, listTrash),
		get(trashPath+"/restore", withTrashed(showRestore)),
		post(trashPath+"/restore", withTrashed(restoreTopic), withTrashed(showRestore)),
		post(trashPath+"/purge", withTrashed(purgeTopic), nil),
	}
}

type trashRow struct{ trash.Entry }

func (t trashRow) Deleted() string { return formatTime(time.UnixMilli(t.DeletedMs)) }
func (t trashRow) Expires() string { return formatTime(time.UnixMilli(t.ExpiresMs)) }

func listTrash(r *request) error {
	listed, err := trashadmin.List(r.ctx, r.client)
	if err != nil {
		return err
	}
	var rows []trashRow
	for _, e := range slices.Backward(listed.Topics) {
		if r.matches(e.Name) {
			rows = append(rows, trashRow{e})
		}
	}
	subtitle := cmp.Or(trashadmin.Hint(listed),
		"Deleted topics stay here until they expire, or the cluster needs their space.")
	return r.render(page{Template: "trash", Section: "topics", Title: "Trash", Subtitle: subtitle,
		Crumbs: []crumb{{"Topics", topicsPath}}, Data: paged(r, rows)})
}

// findTrashed returns the deleted topic that the parameters "name" and "id" name.
func (r *request) findTrashed() (trashRow, error) {
	if r.arg("id") == "" {
		return trashRow{}, badInput("Choose a topic in the trash.")
	}
	found, err := trashadmin.Find(r.ctx, r.client, r.arg("name"), r.arg("id"))
	if err != nil {
		return trashRow{}, refusal(err)
	}
	return trashRow{found[0]}, nil
}

func showRestore(r *request, t trashRow) error {
	return r.render(page{Template: "trash_restore", Section: "topics", Title: "Restore " + t.Name, Data: t,
		Subtitle: "Deleted at " + t.Deleted() + ". Its records, configs and the positions of its groups come back.",
		Crumbs:   []crumb{{"Topics", topicsPath}, {"Trash", trashPath}}})
}

func restoreTopic(r *request, t trashRow) error {
	name := cmp.Or(strings.TrimSpace(r.field("as")), t.Name)
	retention, err := trashadmin.ParseRetention(strings.TrimSpace(r.field("retention")))
	if err != nil {
		return refusal(err)
	}
	req := trash.Request{As: name, RetentionMs: retention, LiftRetention: true, AllowWiderAccess: r.field("wider") != ""}
	req.Merge, req.Replace = r.field("taken") == "merge", r.field("taken") == "replace"
	question := confirmation{
		Section: "topics", Title: "Restore topic " + name + "?", Button: "Restore", Cancel: trashPath,
	}
	if req.Replace {
		question.Title, question.Button = "Replace topic "+name+"?", "Replace"
		live, err := trashadmin.LiveID(r.ctx, r.client, name)
		replaced := subject{change: "Another topic has got the name " + name, state: live, unknown: err}
		if err := r.observe(replaced); err != nil {
			return err
		}
	}
	if retention != nil && *retention > 0 {
		age := formatDuration(time.Duration(*retention) * time.Millisecond)
		question.Title = strings.TrimSuffix(question.Title, "?") + " with a retention of " + age + "?"
	}
	forecast := func() []string { return trashadmin.ForecastRestore(r.ctx, r.client, t.Entry, req) }
	if err := r.confirmLoss(question, forecast); err != nil {
		return err
	}
	answer, err := trashadmin.Restore(r.ctx, r.client, t.Entry, req)
	if err != nil {
		return refusal(err)
	}
	schemas := trashadmin.SchemasOf(t.Entry, name)
	schemas.Restore(r.ctx, r.client)
	if answer.Swaps {
		ctx, cancel := context.WithTimeout(r.ctx, requestTimeout/2)
		defer cancel()
		outcome, err := trashadmin.AwaitSwap(ctx, r.client, t.ID, name, func(string) {})
		if ctx.Err() != nil {
			if !schemas.Unused {
				schemas.Problems = append(schemas.Problems, "Then check its schemas with `"+schemas.Command()+"`.")
			}
			return r.done(Prefix, "The brokers are restoring topic %s. Health shows it until they have finished. %s",
				name, strings.Join(slices.Concat(schemas.Problems, answer.Warnings), " "))
		}
		if err != nil {
			return refusal(err)
		}
		answer.Warnings = append(answer.Warnings, trashadmin.DescribeOutcome(outcome, name)...)
	}
	schemas.Check(r.ctx, r.client)
	answer.Warnings = slices.Concat(schemas.Problems, answer.Warnings, schemas.Notes) // a long notice loses its end
	return r.done(link(topicPath, "name", name), "Restored topic %s. %s", name,
		strings.Join(append(answer.Warnings, trashadmin.ClientAdvice), " "))
}

func purgeTopic(r *request, t trashRow) error {
	if t.Restoring {
		return badInput("A restore is working on this topic. Wait until it has finished.")
	}
	err := r.confirm(confirmation{
		Section: "topics", Title: "Purge topic " + t.Name + "?", Button: "Purge topic", Type: t.Name, Cancel: trashPath,
		Text: "The topic that was deleted at " + t.Deleted() + " is erased. This cannot be undone. " +
			"A backup and an Iceberg table keep their own copies of the records.",
	})
	if err != nil {
		return err
	}
	if err := trashadmin.Purge(r.ctx, r.client, t.Entry); err != nil {
		return err
	}
	return r.done(trashPath, "Purged topic %s.", t.Name)
}
