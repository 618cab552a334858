package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/topiccopy"
	"ottla/internal/meta/partitioner"
)

const copyPath = recordsPath + "/copy"

// copyKey names the job with which the user copies from the topic of the URL.
func (r *request) copyKey() string {
	return fmt.Sprintf("copy %q %q", r.caller.Principal.WithoutGroups(), r.arg("name"))
}

// selection returns the parameters of browseRecords that decide which records match.
func (r *request) selection() url.Values {
	names := []string{"partition", "until", "q", "in", "where", "key", "value"}
	if from := r.scanStart(); from == "offset" || from == "time" {
		names = append(names, from)
	}
	chosen := url.Values{}
	for _, name := range names {
		if r.arg(name) != "" {
			chosen.Set(name, r.arg(name))
		}
	}
	return chosen
}

func showCopy(r *request) error {
	t, err := r.readLinkedTopic()
	if err != nil {
		return err
	}
	return r.render(topicFormPage(t, "records_copy", "Copy records",
		"Copies all committed records that match, with their keys, values, headers and timestamps.", struct {
			Selection    url.Values
			Partitioners []string
			Back         string
			Job          *jobStatus
		}{r.selection(), partitioner.Names, withQuery(recordsPath, r.http.URL.Query(), nil), r.jobStatus(r.copyKey())}))
}

// copyRecords starts to copy the records that the parameters of browseRecords select, or with the field stop ends that.
func copyRecords(r *request) error {
	if r.field("stop") != "" {
		r.console.jobs.stop(r.copyKey())
		return r.done(r.linkWith(), "Stopped the copy. If you start it again, it goes on from there.")
	}
	spec, err := r.planCopy()
	if err != nil {
		return err
	}
	selection, from := r.selection(), r.scanStart()
	return r.startJob(r.copyKey(), r.linkWith(), "Starting the copy.", func(j jobRun) (string, error) {
		select {
		case r.console.exports <- struct{}{}:
			defer func() { <-r.console.exports }()
		default:
			return "", errManyExports
		}
		spec.Source, spec.Target = j.client, j.client
		if selection.Has("q") || selection.Has("where") || selection.Has("until") {
			decoder := newRecordDecoder(j.ctx, r.registryOver(j.client), selection.Get("key"), selection.Get("value"))
			spec.NewFilter = func(began time.Time) (topiccopy.Filter, error) {
				f := new(recordFilter)
				return f.forCopy(decoder), f.parse(selection.Get, from, began)
			}
		}
		return runCopy(j, spec)
	})
}

func (r *request) planCopy() (spec topiccopy.Spec, _ error) {
	t, err := r.readLinkedTopic()
	if err != nil {
		return spec, err
	}
	spec = topiccopy.Spec{From: t.Name, To: strings.TrimSpace(r.field("target")), Append: r.field("append") != "",
		Selection: r.selection().Encode(), Spans: map[int32]admin.Span{}}
	if spec.To == "" || r.arg("from") == "live" || r.arg("cursor") != "" {
		return spec, badInput("A copy needs a target, and starts from newest, oldest, offset or time.")
	}
	if name := r.field("partitioner"); name != "" {
		if spec.Partitioner, err = partitioner.Parse(name); err != nil {
			return spec, badInput("Choose a partitioner from the list.")
		}
	}
	if err := r.outage().Err(); err != nil {
		return spec, admin.ToWrite.Topic(spec.To).Cannot("copy to topic", err, "")
	}
	s, err := r.planScan(t, readCommitted)
	if err != nil {
		return spec, err
	}
	for _, p := range s.partitions {
		if p.err != nil {
			return spec, cannotRead(t, p.err)
		}
		spec.Spans[p.Partition] = admin.Span{Next: min(p.from, p.to), End: p.to}
	}
	return spec, r.probeRead(s, readCommitted)
}

// forCopy is accepts for a copy, which must not pass over a record that may match.
func (f *recordFilter) forCopy(decoder *recordDecoder) topiccopy.Filter {
	return func(r *kgo.Record) (bool, error) {
		matches := f.accepts(r, decoder)
		if reason := f.undecoded.Load(); reason != nil {
			return false, newProblem(http.StatusConflict, "The copy has stopped",
				fmt.Sprintf("The record at offset %d of partition %d may match, but does not decode: %s", r.Offset,
					r.Partition, *reason),
				"If the registry was unavailable, start the copy again. The format Text or Hex searches only "+
					"the bytes.")
		}
		return matches, decoder.ctx.Err() // nothing is decoded once the context has ended
	}
}

// runCopy shows the progress of a copy, and its latest note.
func runCopy(j jobRun, spec topiccopy.Spec) (string, error) {
	var mu sync.Mutex
	var shown jobStatus
	var copied int64
	var note string
	update := func(change func()) {
		mu.Lock()
		defer mu.Unlock()
		change()
		shown.Text = fmt.Sprintf("Copied %s to %s so far.%s", plural(copied, "record"), spec.To, note)
		j.report(shown)
	}
	spec.Note = func(text string) { update(func() { note = " Note: " + admin.PlainText(text) + "." }) }
	spec.Report = func(s topiccopy.Status) {
		update(func() {
			copied, shown.Total = s.Records, max(shown.Total, int(s.Left))
			shown.Done = shown.Total - int(s.Left)
		})
	}
	status, err := topiccopy.Run(j.ctx, j.ctx, spec)
	switch {
	case errors.Is(err, topiccopy.ErrNotEmpty):
		return "", badInput("Nothing was copied: %v. To accept that, choose “Add to the records that it has”.", err)
	case errors.Is(err, topiccopy.ErrNeedsPartitioner):
		return "", badInput("Nothing was copied: %v. Choose their partitioner.", err)
	}
	return status.Outcome(spec.From, spec.To), stoppedAfter(status.Records, err)
}
