package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// StorageVerification is the result of VerifyStorage, and the JSON output of `ottla storage verify`.
type StorageVerification struct {
	Partitions []status.Verified      `json:"partitions"`
	Tables     []status.VerifiedTable `json:"tables"`
	Warnings   []string               `json:"warnings"`
	Problems   []string               `json:"problems"` // one for each cause; empty if all objects are intact
}

const verifyOperation = "verify the object store"

// VerifyStorage checks the tiered objects and the tables of a topic, or of all if topic is empty, and the journal.
// deep reads every byte. It repeats across leader changes until ctx ends, which is among the problems.
func VerifyStorage(ctx context.Context, cl *kgo.Client, topic string, deep bool) (*StorageVerification, error) {
	result := &StorageVerification{Partitions: []status.Verified{}, Problems: []string{}}
	err := result.addPartitions(ctx, cl, topic, deep)
	if err != nil && !errors.Is(err, ErrNotStored) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, err // those two may have left a table behind
	}
	layout, answers, err := surveyStorage(ctx, cl, topic)
	if err != nil && len(result.Partitions) > 0 {
		result.Problems = append(result.Problems, "tables were not checked: "+err.Error())
		return result, nil
	} else if err != nil {
		return nil, err
	}
	result.Warnings = layout.downWarnings()
	result.adviseOtherCopy(answers)
	result.Problems = append(result.Problems, wrongStores(answers)...)
	for _, a := range asideCopies(answers, topic) {
		if a.Lost {
			result.Problems = append(result.Problems, fmt.Sprintf("%s. Before a trim, %s", a, health.SaveAsideAdvice))
		}
	}
	request := status.Request{Op: status.VerifyTables, Topic: topic, Deep: deep}
	tables, problems, err := verifyTables(ctx, cl, brokersWithTables(answers), request)
	if err != nil {
		return nil, err
	}
	result.Tables, result.Problems = tables, append(result.Problems, problems...)
	repairs, damage := verifyJournal(ctx, cl, layout.live, false)
	result.Warnings, result.Problems = append(result.Warnings, repairs...), append(result.Problems, damage...)
	if len(result.Partitions)+len(result.Tables)+len(result.Problems) == 0 {
		return nil, errors.New("there is nothing to verify: no topic that you may describe is tiered, and no table has files")
	}
	return result, nil
}

func (s *StorageVerification) addPartitions(ctx context.Context, cl *kgo.Client, topic string, deep bool) error {
	r := &rounds{cl: cl, request: status.Request{Op: status.Verify, Topic: topic, Deep: deep}, operation: verifyOperation}
	pages := newVerifiedPages(r)
	if err := r.run(ctx); err != nil {
		return err
	}
	s.Warnings, s.Problems = r.layout.downWarnings(), r.problems()
	var damaged []string
	ranges := 0
	for _, tp := range r.partitions() {
		v := pages.total[tp]
		v.Topic, v.Partition, v.Error, v.Retry = tp.Topic, tp.Partition, r.outcomes[tp].problem, false
		v.ResumeAt = nil
		s.Partitions = append(s.Partitions, v)
		if len(v.Findings) > 0 {
			damaged, ranges = append(damaged, tp.String()), ranges+len(v.Findings)
		}
	}
	if ranges > 0 {
		s.Problems = append(s.Problems, fmt.Sprintf("%s: the store cannot serve %s of offsets. %s",
			admin.Abbreviate(damaged), admin.Quantity(ranges, "range"), finding.DamagedObjectAdvice))
	}
	return nil
}

// verifiedPages adds up the results of a verification's requests. A broker ends each after a while, and
// says where the next one resumes, whichever broker leads by then.
type verifiedPages struct {
	rounds *rounds
	// complete sums up the pages that need no repetition, and total adds the latest failed one.
	complete, total map[protocol.TopicPartition]status.Verified
}

func newVerifiedPages(r *rounds) *verifiedPages {
	p := &verifiedPages{
		rounds:   r,
		complete: map[protocol.TopicPartition]status.Verified{}, total: map[protocol.TopicPartition]status.Verified{},
	}
	r.absorb, r.resume = p.absorb, p.resume
	return p
}

func (p *verifiedPages) resume(request *status.Request, first protocol.TopicPartition) {
	request.Partition = first.Partition
	if at := p.complete[first].ResumeAt; at != nil {
		request.Offset = *at
	}
}

func (p *verifiedPages) absorb(request status.Request, resp status.Response) {
	for _, v := range resp.Verified {
		tp := protocol.TopicPartition{Topic: v.Topic, Partition: v.Partition}
		if !p.rounds.pending(tp) {
			continue
		}
		if before := p.complete[tp]; request.Partition == tp.Partition && request.Offset > 0 {
			v.Objects, v.Bytes = before.Objects+v.Objects, before.Bytes+v.Bytes
			v.Findings = slices.Concat(before.Findings, v.Findings)
		}
		p.total[tp] = v
		outcome := partitionOutcome{problem: v.Error, retry: v.Retry}
		if v.ResumeAt != nil {
			p.complete[tp], outcome = v, partitionOutcome{problem: unfinished, retry: true, working: true}
		}
		p.rounds.report(tp, outcome)
	}
}
