package sweep

// This file has both ends of version 0 of peer.KeySweep. A request is a question, and a response is a JSON list of
// answers.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ottla/controller/image"
	"ottla/log/batch"
	"ottla/protocol"
)

type question string

const (
	// askPointers has an answer for each of the broker's replicas that may hold pointers.
	askPointers question = "pointers"
	// flushJournal has an answer for each such partition, and each of the catalog, that the broker has journaled.
	flushJournal question = "journal"
)

type answer struct {
	Topic       [16]byte             `json:"topic"`
	Partition   int32                `json:"partition"`
	LeaderEpoch protocol.LeaderEpoch `json:"leader_epoch"`
	Oldest      batch.StorageEpoch   `json:"oldest,omitempty"`
	Error       string               `json:"error,omitempty"`
}

func (p partition) newAnswer() answer {
	return answer{Topic: p.id.ID, Partition: p.id.Partition, LeaderEpoch: p.LeaderEpoch}
}

// Serve answers the broker that sweeps.
func (s *Sweeper) Serve(ctx context.Context, request []byte) ([]byte, error) {
	img := s.o.Image()
	// An earlier process may have led in the current leader epoch, and replicated pointers that this one lacks.
	if img == nil || img.Broker(s.o.Broker) == nil || img.Broker(s.o.Broker).Incarnation != s.o.Incarnation {
		return nil, errors.New("it has not registered yet")
	}
	switch question(request) {
	case askPointers:
		return json.Marshal(s.pointers(img))
	case flushJournal:
		if err := s.o.FlushJournal(ctx); err != nil {
			return nil, fmt.Errorf("upload the journal: %w", err)
		}
		return json.Marshal(s.ledSince(img))
	}
	return nil, fmt.Errorf("it does not know the question %q", request)
}

func (s *Sweeper) pointers(img *image.Image) (answers []answer) {
	for p := range partitionsOf(img, img.HasPointers) {
		if !slices.Contains(p.Replicas, s.o.Broker) {
			continue
		}
		a := p.newAnswer()
		var err error
		if a.Oldest, err = s.o.OldestPointer(p.id, p.LeaderEpoch); err != nil {
			a.Error = err.Error()
		}
		answers = append(answers, a)
	}
	return answers
}

// ledSince lists the journaled partitions that this broker has led in one leader epoch since img.
func (s *Sweeper) ledSince(img *image.Image) (answers []answer) {
	now := s.o.Newest()
	for p := range partitionsOf(img, func(topic string) bool { return isCatalog(topic) || img.HasPointers(topic) }) {
		current := now.Partition(p.id.ID, p.id.Partition)
		if p.Leader == s.o.Broker && current != nil && current.LeaderEpoch == p.LeaderEpoch {
			answers = append(answers, p.newAnswer())
		}
	}
	return answers
}

// poll puts one question to each broker at most once.
type poll struct {
	image   *image.Image // from before the first question
	ask     func(protocol.BrokerID) ([]answer, error)
	replies map[protocol.BrokerID]*reply
}

type reply struct {
	answers map[protocol.TopicIDPartition]answer
	err     error
}

func (s *Sweeper) newPoll(ctx context.Context, q question) *poll {
	return &poll{
		image: s.o.Image(), replies: map[protocol.BrokerID]*reply{},
		ask: func(broker protocol.BrokerID) ([]answer, error) { return s.ask(ctx, broker, q) },
	}
}

func (s *Sweeper) ask(ctx context.Context, broker protocol.BrokerID, q question) (answers []answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var response []byte
	switch b := s.o.Image().Broker(broker); {
	case b == nil || b.Fenced:
		err = errors.New("it is down")
	case broker == s.o.Broker:
		response, err = s.Serve(ctx, []byte(q))
	default:
		response, err = s.o.Call(ctx, broker, []byte(q))
	}
	if err == nil {
		err = json.Unmarshal(response, &answers)
	}
	return answers, err
}

func (p *poll) replyOf(broker protocol.BrokerID) *reply {
	if r := p.replies[broker]; r != nil {
		return r
	}
	r := &reply{answers: map[protocol.TopicIDPartition]answer{}}
	p.replies[broker] = r
	answers, err := p.ask(broker)
	if err != nil {
		r.err = fmt.Errorf("broker %d may need them: %w", broker, err)
	}
	for _, a := range answers {
		r.answers[protocol.TopicIDPartition{ID: a.Topic, Partition: a.Partition}] = a
	}
	return r
}

// answer returns what a broker says about a partition in the leader epoch of p.image.
func (p *poll) answer(broker protocol.BrokerID, of partition) (answer, error) {
	if of.Leader == protocol.NoBroker {
		return answer{}, fmt.Errorf("%s has no leader", of.name)
	}
	r := p.replyOf(broker)
	a, found := r.answers[of.id]
	switch {
	case r.err != nil:
		return a, r.err
	case !found || a.LeaderEpoch != of.LeaderEpoch:
		return a, fmt.Errorf("%s has changed during the sweep", of.name)
	case a.Error != "":
		return a, fmt.Errorf("the replica of %s on broker %d may need them: %s", of.name, broker, a.Error)
	}
	return a, nil
}
