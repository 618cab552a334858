package console

import (
	"fmt"

	"ottla/internal/admin"
)

func redriveKey(queue string) string { return "redrive " + queue }

type deadLetterRow struct {
	admin.DeadLetter
	Key, Value preview
}

// showDeadLetters lists the oldest dead letters that have not been sent back. The records page of the
// dead-letter topic has the later ones.
func showDeadLetters(r *request) error {
	g, err := r.findQueue()
	if err != nil {
		return err
	}
	q, err := admin.DescribeQueue(r.ctx, r.client, g.Group)
	if err != nil {
		return err
	}
	body := struct {
		Queue      *admin.Queue
		Rows       []deadLetterRow
		Next       string // the URL of the dead letters after Rows
		Unreadable *problem
		Job        *jobStatus
	}{Queue: q, Job: r.jobStatus(redriveKey(g.Group))}
	var letters []admin.DeadLetter
	if q.DeadLetterTopic != "" {
		var end func()
		if end, err = r.beginScan(); err == nil {
			defer end() // the records stay in memory until the page is written
			letters, err = admin.DeadLetters(r.ctx, r.client, g.Group, pageSize+1)
		}
		body.Unreadable = r.problemOf(err)
	}
	for i, l := range letters {
		if i == pageSize {
			body.Next = link("/console/topic/records", "name", l.Record.Topic, "partition", l.Record.Partition,
				"offset", l.Record.Offset)
			break
		}
		body.Rows = append(body.Rows,
			deadLetterRow{l, previewOf(l.Record.Key, previewBytes), previewOf(l.Record.Value, previewBytes)})
	}
	return renderGroup(r, queuesSection, "queue_dead_letters", g, body)
}

// redrive sends back at most as many dead letters as the page showed to be waiting.
func redrive(r *request) error {
	name := r.arg("name")
	target := link("/console/queue/dead-letters", "name", name)
	most, err := parseInt("The number of dead letters", r.field("count"), 1, 1<<53)
	if err != nil {
		return err
	}
	err = r.confirm(confirmation{
		Section: "queues", Title: "Redrive " + plural(most, "dead letter") + "?", Button: "Redrive",
		Text: admin.RedriveWarning, Cancel: target,
	})
	if err != nil {
		return err
	}
	return r.startJob(redriveKey(name), target, "Sending the dead letters back.", func(j jobRun) (string, error) {
		done, err := admin.Redrive(j.ctx, j.client, j.newClient, name, admin.RedriveOptions{Max: most})
		outcome := fmt.Sprintf("Sent %s back.", plural(done.Sent, "record"))
		if done.MissingCount > 0 {
			outcome += fmt.Sprintf(" Skipped %s whose original is gone.", plural(done.MissingCount, "dead letter"))
		}
		if err != nil && done.Sent > 0 {
			err = fmt.Errorf("stopped after %s: %w", plural(done.Sent, "record"), err)
		}
		return outcome, refusal(err)
	})
}
