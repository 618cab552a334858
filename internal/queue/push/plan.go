package push

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"time"

	"ottla/internal/meta/endpoint"
	"ottla/protocol"
	"ottla/protocol/config"
)

// settings is a queue's parsed configs. It does not change.
type settings struct {
	source      source
	url         *url.URL
	keys        [][]byte
	allow       endpoint.AllowList
	concurrency int
	timeout     time.Duration
}

// source is the text of the configs whose change may cure a failure.
type source struct{ url, secret, allow string }

// readSettings reports false for a group that does not push. config.Values hides invalid values, so only an
// absent one fails to parse.
func readSettings(v config.Values) (*settings, bool) {
	s := &settings{
		source:      source{v.String(config.PushURL), v.String(config.PushSecret), v.String(config.PushAllow)},
		concurrency: int(v.Int("ottla.push.concurrency")), timeout: v.Millis("ottla.push.timeout.ms"),
	}
	var urlErr, secretErr, allowErr error
	s.url, urlErr = endpoint.ParseURL(s.source.url)
	s.keys, secretErr = endpoint.ParseSecrets(s.source.secret)
	s.allow, allowErr = endpoint.ParseAllowList(s.source.allow)
	return s, cmp.Or(urlErr, secretErr, allowErr) == nil
}

// plan is what the metadata lets a queue do on this broker at one moment.
type plan struct {
	*settings
	partitions  []protocol.TopicIDPartition
	topics      map[protocol.TopicID]topic
	maxRequests int
	denial      error // why some partitions are left out
}

type topic struct {
	name    string
	leaders []protocol.BrokerID
	denial  error
}

// plan keeps the assigned partitions that this broker still leads, and that the queue may read.
func (p *Pusher) plan(group string, s *settings, assigned []protocol.TopicIDPartition) *plan {
	pl := &plan{settings: s, topics: map[protocol.TopicID]topic{}}
	brokers := map[protocol.BrokerID]bool{p.o.Broker: true}
	for _, id := range assigned {
		t, known := pl.topics[id.ID]
		if !known {
			t.name, t.leaders = p.o.Cluster.Leaders(id.ID)
			t.denial = p.o.Cluster.Authorize(group, t.name, s.source.url)
			pl.topics[id.ID] = t
			if t.denial == nil {
				for _, leader := range t.leaders {
					brokers[leader] = true
				}
			}
		}
		switch {
		case int(id.Partition) >= len(t.leaders) || t.leaders[id.Partition] != p.o.Broker:
		case t.denial != nil:
			pl.denial = t.denial
		default:
			pl.partitions = append(pl.partitions, id)
		}
	}
	// The leaders divide the concurrency, and those with the highest ids get the remainder.
	delete(brokers, protocol.NoBroker)
	rank := slices.Index(slices.Sorted(maps.Keys(brokers)), p.o.Broker)
	pl.maxRequests = max((s.concurrency+rank)/len(brokers), 1)
	return pl
}
