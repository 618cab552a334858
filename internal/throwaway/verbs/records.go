package verbs

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ottla/internal/admin"
	"ottla/log/batch"
)

const fetchBytes = 4 << 20

// record is how a test gets a record. JSON has its bytes in base64, or null.
type record struct {
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Timestamp int64    `json:"timestamp"`
	Key       []byte   `json:"key"`
	Value     []byte   `json:"value"`
	Headers   []header `json:"headers"`
}

type header struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
}

func (s *session) records(ctx context.Context) (Answer, error) {
	if err := need(s.Topic, "topic"); err != nil {
		return nil, err
	}
	if s.Count == 0 { // an empty list would let a misspelled name pass a test
		if topics, err := s.adm.ListTopicsWithInternal(ctx, s.Topic); err != nil || !topics.Has(s.Topic) {
			return nil, cmp.Or(err, fmt.Errorf("topic %q does not exist", s.Topic))
		}
	}
	all, next := []record{}, map[int32]int64{}
	read := func() error {
		spans, err := admin.CommittedSpans(ctx, s.adm, s.Topic)
		for _, p := range spans {
			for p.From = max(p.From, next[p.Partition]); p.From < p.To && err == nil; next[p.Partition] = p.From {
				all, err = s.appendFetched(ctx, all, &p)
			}
		}
		if err == nil && len(all) < s.Count {
			err = fmt.Errorf("topic %q has %d of %d records", s.Topic, len(all), s.Count)
		}
		return err
	}
	if err := until(ctx, read); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b record) int { return cmp.Compare(a.Partition, b.Partition) })
	return Answer{"records": all}, nil
}

// appendFetched advances the span by one fetch.
func (s *session) appendFetched(ctx context.Context, all []record, p *admin.PartitionSpan) ([]record, error) {
	fetched, err := p.Fetch(ctx, s.cl, fetchBytes)
	if err != nil {
		return all, err
	}
	p.From, err = fetched.Walk(p.From, p.To, func(r *batch.Record) bool {
		headers := []header{}
		for key, value := range r.Headers.All() {
			headers = append(headers, header{string(key), slices.Clone(value)})
		}
		key, value := slices.Clone(r.Key), slices.Clone(r.Value)
		all = append(all, record{p.Partition, int64(r.Offset), r.Timestamp, key, value, headers})
		return true
	})
	return all, err
}
