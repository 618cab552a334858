package handlers

// This file counts what clients write to the topics of teams and read from them, and holds each team to its rates.
// A cluster without teams pays one comparison for it.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/nullable"
	"ottla/internal/base/usage"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/quota"
	"ottla/protocol/server"
	"ottla/protocol/session"
)

// rateOf returns a team's limit for quota.ProducerBytes or quota.ConsumerBytes, or 0.
func rateOf(t *team.Team, kind quota.Kind) float64 {
	if kind == quota.ProducerBytes {
		return float64(t.ProduceRate)
	}
	return float64(t.FetchRate)
}

// CountForTeam counts bytes that a client has written (quota.ProducerBytes) or read (quota.ConsumerBytes), if the topic
// has a team. It returns how long the client has to wait for the team's rate. With 0 bytes it only asks.
func (h *Handlers) CountForTeam(img *image.Image, by audit.Client, kind quota.Kind, topic string, bytes int64) time.Duration {
	t := img.Teams().OfTopic(topic)
	if t == nil {
		return 0
	}
	access := usage.Access{User: by.Principal.Name, Host: by.Address.Addr(), Topic: topic, Operation: protocol.OpRead}
	if kind == quota.ProducerBytes {
		access.Operation = protocol.OpWrite
	}
	if bytes > 0 && h.Accesses.Count(access, bytes) {
		h.Audit.Accessed(by, access.Operation, topic)
	}
	if limit := rateOf(t, kind); limit > 0 {
		return h.Quotas.UseForTeam(kind, t.Name, limit, float64(bytes), time.Now())
	}
	return 0
}

// countForTeam is CountForTeam for a Kafka request. Nodes are not counted.
func (h *Handlers) countForTeam(c *server.Call, img *image.Image, kind quota.Kind, topic string, bytes int64) time.Duration {
	if img.Teams() == nil || isNode(c) {
		return 0
	}
	return h.CountForTeam(img, auditedClient(c), kind, topic, bytes)
}

// awaitTeams returns how long the records of a response must be withheld, because a team is beyond its rate.
func (f *fetchCall) awaitTeams() (wait time.Duration) {
	if !f.img.Teams().LimitsFetches() {
		return 0
	}
	for i := range f.reads {
		if r := &f.reads[i]; r.hasRecords() {
			wait = max(wait, f.h.countForTeam(f.c, f.img, quota.ConsumerBytes, r.asked.Topic, 0))
		}
	}
	return wait
}

// countForTeams counts the records of a response, once for each run of partitions of a topic.
func (f *fetchCall) countForTeams() (wait time.Duration) {
	if f.img.Teams() == nil {
		return 0
	}
	var bytes int64
	for i := range f.reads {
		r := &f.reads[i]
		if r.hasRecords() {
			bytes += int64(r.result.RecordsSize)
		}
		if endsRun := i+1 == len(f.reads) || !sameTopic(r.asked, f.reads[i+1].asked); endsRun && bytes > 0 {
			wait, bytes = max(wait, f.h.countForTeam(f.c, f.img, quota.ConsumerBytes, r.asked.Topic, bytes)), 0
		}
	}
	return wait
}

func (r *fetchRead) hasRecords() bool { return !r.unchanged && r.result.RecordsSize > 0 }

// limitForTeams lowers the size of a fetch to a second of the lowest rate of its teams. A larger response would be
// followed by a pause that is longer than the client's timeout.
func (f *fetchCall) limitForTeams() {
	if teams := f.img.Teams(); teams.LimitsFetches() && !isNode(f.c) {
		f.session.Each(func(p *session.Partition) {
			if t := teams.OfTopic(p.Topic); t != nil && t.FetchRate > 0 {
				f.maxBytes = int(min(int64(f.maxBytes), t.FetchRate))
			}
		})
	}
}

// mostShareBytesForTeams is limitForTeams for a ShareFetch, which acquires nothing while a team is beyond its rate. A
// request need not repeat the topics of its session, so the group's team counts too.
func (r *request) mostShareBytesForTeams(img *image.Image, req *kmsg.ShareFetchRequest, maxBytes int) int {
	if !img.Teams().LimitsFetches() || isNode(r.call) {
		return maxBytes
	}
	limit := func(t *team.Team) {
		if t == nil || t.FetchRate == 0 {
			return
		}
		maxBytes = int(min(int64(maxBytes), t.FetchRate))
		if wait := r.Quotas.UseForTeam(quota.ConsumerBytes, t.Name, float64(t.FetchRate), 0, time.Now()); wait > 0 {
			maxBytes = 0
			pause(r.call, min(wait, time.Second)) // the answer comes at once, and the client must not spin
		}
	}
	limit(img.Teams().OfName(nullable.OrEmpty(req.GroupID)))
	for _, asked := range req.Topics {
		if t := img.TopicByID(asked.TopicID); t != nil {
			limit(img.TeamOf(t))
		}
	}
	return maxBytes
}
