package sqs

import (
	"slices"
	"strings"

	"ottla/internal/queue/sqs/api"
)

const (
	maxBatch   = 10 // entries of a request, and messages of a response
	maxEntryID = 80
)

// entryID is embedded in the entries of a batch and in their results. A single action has none.
type entryID struct {
	ID string `json:"Id,omitempty"`
}

func (e entryID) id() string { return e.ID }

type batchRequest[Entry interface{ id() string }] struct {
	QueueURL string `json:"QueueUrl"`
	Entries  []Entry
}

func (r *batchRequest[Entry]) check(action string) error {
	switch n := len(r.Entries); {
	case n == 0:
		return api.EmptyBatchRequest.Errorf("There should be at least one %sRequestEntry in the request.", action)
	case n > maxBatch:
		return api.TooManyEntries.Errorf("Maximum number of entries per request are %d. You have sent %d.", maxBatch, n)
	}
	foreign := func(c rune) bool { return !isAlphanumeric(c) && c != '-' && c != '_' }
	for i, e := range r.Entries {
		switch id := e.id(); {
		case id == "" || len(id) > maxEntryID || strings.ContainsFunc(id, foreign):
			return api.InvalidBatchEntryID.Errorf("A batch entry id can only contain alphanumeric characters, hyphens "+
				"and underscores. It can be at most %d letters long.", maxEntryID)
		case slices.ContainsFunc(r.Entries[:i], func(other Entry) bool { return other.id() == id }):
			return api.BatchEntryIDsNotDistinct.Errorf("Id %s repeated.", id)
		}
	}
	return nil
}

type batchResponse[Result any] struct {
	Successful []Result
	Failed     []batchFailure
}

type batchFailure struct {
	entryID
	SenderFault   bool
	Code, Message string
}

// answerBatch sorts results by their errors. If the cluster has failed every entry, it fails the request, because
// SDKs repeat only whole requests, and many programs never look at Failed.
func answerBatch[Result interface{ id() string }](s *Server, c *api.Call, results []Result, errs []error) (any, error) {
	response := batchResponse[Result]{Successful: []Result{}, Failed: []batchFailure{}}
	retriable := 0
	for i, result := range results {
		if errs[i] == nil {
			response.Successful = append(response.Successful, result)
			continue
		}
		e := s.explain(c.Action, errs[i])
		senderFault := e.SenderFault() && e.Kind != api.RequestThrottled
		if !senderFault {
			if retriable++; retriable == len(results) {
				return nil, e
			}
		}
		response.Failed = append(response.Failed, batchFailure{entryID{result.id()}, senderFault, e.Code, e.Message})
	}
	return response, nil
}

// withoutError returns the indexes of the entries that have not failed yet.
func withoutError(errs []error) (indexes []int) {
	for i, err := range errs {
		if err == nil {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
