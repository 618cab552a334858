package mirror

// This file has version 0 of peer.KeyMirror, in JSON.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/mirror/forward"
	"ottla/internal/mirror/link"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

const (
	callTimeout = 3 * time.Second
	syncTimeout = 10 * time.Second
)

// call asks a broker to do the things whose fields are set, in their order.
type call struct {
	Mirror string      `json:"mirror"`
	ID     protocol.ID `json:"id"`

	SyncTopics bool              `json:"sync_topics,omitempty"` // only the coordinator does
	NewTopic   bool              `json:"new_topic,omitempty"`   // the coordinator is to look for one soon
	SyncGroups bool              `json:"sync_groups,omitempty"`
	NoteQueues bool              `json:"note_queues,omitempty"`
	Claim      string            `json:"claim,omitempty"` // a queue that the broker coordinates
	Orders     []promotion.Order `json:"orders,omitempty"`
	Progress   bool              `json:"progress,omitempty"`
	Writes     bool              `json:"writes,omitempty"`
	ScanWrites bool              `json:"scan_writes,omitempty"` // with Writes
	Topics     []string          `json:"topics,omitempty"`      // of Progress and Writes; empty: all
	Report     bool              `json:"report,omitempty"`
	ReadBack   *forward.Range    `json:"read_back,omitempty"` // of a partition that the broker leads
	Space      bool              `json:"space,omitempty"`
}

// reply is one broker's reply to a call, or the sum of all.
type reply struct {
	Failures   []api.Finding          `json:"failures,omitempty"` // of the syncs, and brokers that did not reply
	Answers    []promotion.Answer     `json:"answers,omitempty"`
	Partitions []api.Partition        `json:"partitions,omitempty"`
	Writes     map[string]topicWrites `json:"writes,omitempty"` // by topic
	Report     api.Report             `json:"report,omitzero"`
	Copy       forward.Copy           `json:"copy,omitzero"`

	ShortOfSpace []protocol.BrokerID `json:"short_of_space,omitempty"`
}

func (r *reply) fail(err error) {
	if err != nil {
		r.Failures = append(r.Failures, api.Finding{Text: err.Error()})
	}
}

func (r *reply) add(other reply) {
	r.Failures = append(r.Failures, other.Failures...)
	r.Answers = append(r.Answers, other.Answers...)
	r.Partitions = append(r.Partitions, other.Partitions...)
	r.ShortOfSpace = append(r.ShortOfSpace, other.ShortOfSpace...)
	r.Report = joinReports(r.Report, other.Report)
	if r.Writes == nil {
		r.Writes = map[string]topicWrites{}
	}
	for topic, w := range other.Writes {
		r.Writes[topic] = r.Writes[topic].join(w)
	}
}

func joinReports(a, b api.Report) api.Report {
	return api.Report{
		Groups: slices.Concat(a.Groups, b.Groups), UsersToCreate: slices.Concat(a.UsersToCreate, b.UsersToCreate),
		Problems: slices.Concat(a.Problems, b.Problems), Warnings: slices.Concat(a.Warnings, b.Warnings),
	}
}

// progress has what the leaders have reported.
type progress = map[protocol.TopicPartition]api.Partition

func (r reply) progress() progress {
	all := make(progress, len(r.Partitions))
	for _, p := range r.Partitions {
		key := protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if other, twice := all[key]; !twice || other.LeaderEpoch < p.LeaderEpoch {
			all[key] = p
		}
	}
	return all
}

// Serve answers another broker's call.
func (s *Service) Serve(ctx context.Context, request []byte) ([]byte, error) {
	var c call
	if err := json.Unmarshal(request, &c); err != nil {
		return nil, fmt.Errorf("malformed call about a mirror: %w", err)
	}
	r, err := s.serve(ctx, c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

func (s *Service) serve(ctx context.Context, c call) (r reply, _ error) {
	m, err := s.session(ctx, c.Mirror)
	if err != nil {
		return r, err
	}
	if m.link.Mirror.ID != c.ID {
		return r, unknownMirror(c.Mirror)
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	if c.SyncTopics && m.coordinates() {
		r.fail(m.survey.Sync(ctx))
	}
	if c.NewTopic {
		m.survey.Hurry()
	}
	if c.SyncGroups {
		r.fail(m.groups.Sync(ctx))
	}
	if c.NoteQueues {
		r.fail(m.groups.NoteLocalTopics(ctx))
	}
	if c.Claim != "" {
		r.fail(s.broker.Groups.Claim(ctx, c.Claim))
	}
	r.Answers = m.obey(c.Orders)
	if c.Progress {
		r.Partitions = m.localProgress(c.Topics)
	}
	if c.Writes {
		r.Writes = m.localWrites(ctx, c.Topics, c.ScanWrites)
	}
	if c.Space && s.broker.Logs.PausesCopies() {
		r.ShortOfSpace = []protocol.BrokerID{s.broker.ID}
	}
	if c.Report {
		r.Report = m.localReport()
	}
	if c.ReadBack != nil {
		r.Copy, err = s.readBack(ctx, *c.ReadBack)
	}
	return r, err
}

func (m *session) coordinates() bool { return link.Coordinator(m.Image()) == m.link.Broker }

func (m *session) localReport() api.Report {
	if !m.coordinates() {
		return m.groups.Report()
	}
	return joinReports(m.groups.Report(), m.survey.Report())
}

// callAll calls every broker that is not fenced, and this one.
func (m *session) callAll(ctx context.Context, c call) (sum reply) {
	c.Mirror, c.ID = m.link.Mirror.Name, m.link.Mirror.ID
	timeout := callTimeout
	if c.SyncTopics || c.SyncGroups || c.ScanWrites {
		timeout += syncTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	brokers := m.Image().Brokers()
	replies := make([]reply, len(brokers))
	async.Each(brokers, func(i int, b *image.Broker) {
		if b.Fenced && b.ID != m.link.Broker {
			return
		}
		var err error
		if replies[i], err = m.service.call(ctx, b.ID, c); err != nil {
			m.link.Logger.Debug("broker did not answer about a mirror", "broker", b.ID, "error", err)
			replies[i].fail(fmt.Errorf("broker %d of this cluster does not answer", b.ID))
		}
	})
	for _, r := range replies {
		sum.add(r)
	}
	return sum
}

func (s *Service) call(ctx context.Context, to protocol.BrokerID, c call) (r reply, _ error) {
	if to == s.broker.ID {
		return s.serve(ctx, c)
	}
	body, err := json.Marshal(c)
	if err == nil {
		body, err = s.calls.Call(ctx, to, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &r)
	}
	return r, err
}

// progress implements link.Link.Progress.
func (m *session) progress(ctx context.Context, topics ...string) progress {
	return m.callAll(ctx, call{Progress: true, Topics: topics}).progress()
}

// Order implements promotion.Cluster.
func (m *session) Order(ctx context.Context, orders []promotion.Order) []promotion.Answer {
	return m.callAll(ctx, call{Orders: orders}).Answers
}
