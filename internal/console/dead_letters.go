package console

import (
	"errors"
	"fmt"

	"ottla/internal/admin/groupadmin"
)

const deadLettersPath = "/console/queue/dead-letters"

const allReadersOption = "Give them to every reader of the topic"

func redriveKey(queue string) string { return "redrive " + queue }

type deadLetterRow struct {
	groupadmin.DeadLetter
	Key, Value preview
}

// deadLetterList is one page of the dead letters that were neither sent back nor discarded.
type deadLetterList struct {
	Queue      *groupadmin.Queue
	Rows       []deadLetterRow
	Next       string // the URL of the dead letters after Rows
	Unreadable *problem
	Job        *jobStatus
}

// showDeadLetters reads the parameters from, the first letter of the page, and all, which selects the rows.
func showDeadLetters(r *request, g groupadmin.ListedGroup) (err error) {
	list := &deadLetterList{Job: r.jobStatus(redriveKey(g.Group))} // first, so that the counts are no older
	if list.Queue, err = groupadmin.DescribeQueue(r.ctx, r.client, g.Group); err != nil {
		return err
	}
	if list.Queue.DeadLetterTopic != "" {
		end, err := r.beginScan()
		if err == nil {
			defer end() // the records stay in memory until the page is written
			err = r.fillDeadLetters(list)
		}
		list.Unreadable = r.problemOf(err)
	}
	return renderGroup(r, queuesSection, "queue_dead_letters", g, list)
}

func (r *request) fillDeadLetters(list *deadLetterList) error {
	from, ok := groupadmin.ParseLetterID(r.arg("from"))
	if !ok && r.arg("from") != "" {
		return badInput("The position in this link is damaged. Open the tab Dead letters again.")
	}
	letters, err := groupadmin.DeadLetters(r.ctx, r.client, list.Queue.Name, from, pageSize+1)
	if err != nil {
		return err
	}
	if len(letters) > pageSize {
		list.Next = link(deadLettersPath, "name", list.Queue.Name, "from", letters[pageSize].ID())
		letters = letters[:pageSize]
	}
	decoder := r.newRecordDecoder()
	for _, l := range letters {
		key, value := decoder.previews(l.Record)
		list.Rows = append(list.Rows, deadLetterRow{l, key, value})
	}
	return nil
}

func addDeadLetterTopic(r *request) error {
	added, err := groupadmin.AddDeadLetterTopic(r.ctx, r.client, r.arg("name"))
	if err != nil {
		return refusal(err)
	}
	notice := "Records that fail go to topic " + added.DeadLetterTopic
	for _, warning := range added.Warnings {
		notice += "; " + warning
	}
	return r.done(link(deadLettersPath, "name", added.Name), "%s.", notice)
}

// redrive sends back at most as many dead letters as the page showed to be waiting.
func redrive(r *request) error {
	most, err := parseInt("The number of dead letters", r.field("count"), 1, 1<<53)
	if err != nil {
		return err
	}
	return r.startRedrive(most, groupadmin.RedriveOptions{Max: most})
}

// handleChosenLetters sends back or, with the field discard, discards the selected dead letters.
func handleChosenLetters(r *request) error {
	var chosen []groupadmin.LetterID
	for _, text := range r.http.PostForm["letter"] {
		id, ok := groupadmin.ParseLetterID(text)
		if !ok || len(chosen) == pageSize {
			return badInput("Select at most %d dead letters from the list.", pageSize)
		}
		chosen = append(chosen, id)
	}
	switch {
	case len(chosen) == 0:
		return badInput("Select at least one dead letter.")
	case r.field("discard") != "":
		return r.startDiscard(chosen)
	}
	return r.startRedrive(int64(len(chosen)), groupadmin.RedriveOptions{Chosen: chosen})
}

func (r *request) startRedrive(count int64, o groupadmin.RedriveOptions) error {
	name := r.arg("name")
	target := link(deadLettersPath, "name", name, "from", r.arg("from"))
	err := r.confirm(confirmation{
		Section: "queues", Title: "Redrive " + plural(count, "dead letter") + "?", Button: "Redrive",
		Text:   "The records are appended to their topic, and only this queue gets them.",
		Option: allReadersOption, Cancel: target,
	})
	if err != nil {
		return err
	}
	o.AllReaders = r.field("option") != ""
	return r.startJob(redriveKey(name), target, "Sending the dead letters back.", func(j jobRun) (string, error) {
		done, err := groupadmin.Redrive(j.ctx, j.client, name, o)
		if errors.Is(err, groupadmin.ErrReachesAllReaders) {
			err = fmt.Errorf("%w. To accept that, choose “%s”", err, allReadersOption)
		}
		outcome := fmt.Sprintf("Sent %s back.", plural(done.Sent, "record"))
		if done.MissingCount > 0 {
			outcome += fmt.Sprintf(" Skipped %s whose original is gone.", plural(done.MissingCount, "dead letter"))
		}
		return outcome + noLongerWaiting(o.Chosen, done.Sent+done.MissingCount), stoppedAfter(done.Sent, err)
	})
}

func (r *request) startDiscard(chosen []groupadmin.LetterID) error {
	name := r.arg("name")
	target := link(deadLettersPath, "name", name, "from", r.arg("from"))
	err := r.confirm(confirmation{
		Section: "queues", Title: "Discard " + plural(int64(len(chosen)), "dead letter") + "?", Button: "Discard",
		Text: "A discarded letter leaves the list, and no redrive sends it. Its record stays in the dead-letter " +
			"topic until retention deletes it.",
		Cancel: target,
	})
	if err != nil {
		return err
	}
	return r.startJob(redriveKey(name), target, "Discarding the dead letters.", func(j jobRun) (string, error) {
		n, err := groupadmin.DiscardLetters(j.ctx, j.client, name, chosen)
		return "Discarded " + plural(n, "dead letter") + "." + noLongerWaiting(chosen, n), stoppedAfter(n, err)
	})
}

func noLongerWaiting(chosen []groupadmin.LetterID, handled int64) string {
	if n := int64(len(chosen)) - handled; n > 0 {
		return fmt.Sprintf(" %s had already left the list.", plural(n, "selected letter"))
	}
	return ""
}

func stoppedAfter(handled int64, err error) error {
	if err != nil && handled > 0 {
		return fmt.Errorf("stopped after %s: %w", plural(handled, "record"), err)
	}
	return refusal(err)
}
