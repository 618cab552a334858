package console

import (
	"slices"
	"sync"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

// topicList is the data of the list of topics.
type topicList struct {
	listing[*topicLayout]
	Tiered bool     // one of Rows is
	Notes  []string // why rates are missing
}

// listTopics reads for all topics only the one detail that they are sorted by.
func listTopics(r *request) error {
	topics, err := r.readTopics()
	if err != nil {
		return err
	}
	topics = slices.DeleteFunc(topics, func(t *topicLayout) bool {
		return t.Internal && r.arg("internal") == "" || !r.matches(t.Name)
	})
	var list topicList
	byRate := r.sortsBy("in", "out")
	switch {
	case byRate:
		list.Notes = r.readRates(topics)
	case r.sortsBy("records"):
		r.readOffsets(partitionsOf(topics), 0)
	case r.sortsBy("size"):
		r.readSizes(partitionsOf(topics))
	case r.sortsBy("remote-size", "state"):
		r.readRemoteSizes(partitionsOf(topics))
	}
	list.listing = paged(r, sorted(r, topics, topicColumns()))
	var reading sync.WaitGroup
	reading.Go(func() { r.readKinds(list.Rows) })
	r.readDetails(list.Rows...)
	reading.Wait()
	if !byRate {
		list.Notes = r.readRates(list.Rows)
	}
	list.Tiered = slices.ContainsFunc(list.Rows, func(t *topicLayout) bool { return t.Tiered })
	return r.render(page{Template: "topics", Section: "topics", Title: "Topics", Data: list})
}

// byteRates are a topic's bytes per second, or -1 if they are not known.
type byteRates struct{ In, Out int64 }

// readRates sets Rates of the topics whose leaders all tell theirs. It returns a note if it cannot ask them.
func (r *request) readRates(topics []*topicLayout) []string {
	if len(topics) == 0 {
		return nil
	}
	query := report.SeriesQuery{Kind: report.TopicRates}
	if len(topics) <= pageSize {
		for _, t := range topics {
			query.Topics = append(query.Topics, t.Name)
		}
	}
	answers, err := admin.ReadSeries(r.ctx, r.client, query)
	if err != nil {
		return []string{r.problemOf(admin.Cannot("read the rates", err, "")).Text}
	}
	answered := map[int32]bool{}
	for _, b := range answers {
		answered[b.Broker] = b.Err == nil
	}
	for _, t := range topics {
		if slices.ContainsFunc(t.Partitions, func(p *partitionLayout) bool { return !answered[p.Leader] }) {
			continue
		}
		var sum report.Values
		for _, b := range answers {
			sum = sum.Plus(b.Answer.Rates[t.Name])
		}
		t.Rates = byteRates{int64(sum[report.BytesIn]), int64(sum[report.BytesOut])}
	}
	return nil
}
