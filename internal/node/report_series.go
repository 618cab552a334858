package node

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/group"
	"ottla/group/share/delivery"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/replica"
)

// sharePartitionsPerStep is how many share partitions may be counted for each sample, on average.
const sharePartitionsPerStep = 500

// seriesKeeper keeps a broker's share of the last hour of topics, groups and queues. Series are keyed
// by topic id, so a topic that is created again starts afresh.
type seriesKeeper struct {
	started     time.Time
	host        *feature.Host
	coordinator *group.Coordinator
	shares      *delivery.Manager

	// These two belong to the reporter's goroutine.
	topicsSampled time.Duration // an uptime
	queuePause    int           // steps to skip

	mu                     sync.Mutex
	topics, groups, queues report.Table
	rates                  map[report.Key]report.Values // of the topics that had traffic in the last step
}

func (k *seriesKeeper) record(table *report.Table, readings map[report.Key]report.Values, absent report.Values) {
	img := k.host.Image().Live()
	k.mu.Lock()
	defer k.mu.Unlock()
	table.Forget(func(topic [16]byte) bool { return img.TopicByID(topic) == nil })
	table.Record(time.Since(k.started), readings, absent)
}

func (k *seriesKeeper) sampleTopics() {
	uptime := time.Since(k.started)
	seconds := float32((uptime - k.topicsSampled).Seconds())
	if seconds < 1 { // a tick that follows a late one
		return
	}
	k.topicsSampled = uptime
	rates := map[report.Key]report.Values{}
	k.host.Replicas.SampleTraffic(func(topic protocol.TopicID, t replica.Traffic) {
		rates[report.NewKey("", topic)] = report.Values{
			report.BytesIn: float32(t.BytesIn) / seconds, report.BytesOut: float32(t.BytesOut) / seconds,
			report.RecordsIn: float32(t.RecordsIn) / seconds, report.RecordsOut: float32(t.RecordsOut) / seconds,
		}
	})
	k.record(&k.topics, rates, report.Values{})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.rates = rates
}

func (k *seriesKeeper) sampleQueues() {
	if k.queuePause > 0 {
		k.queuePause--
		return
	}
	readings, counts := map[report.Key]report.Values{}, k.shares.Counts()
	for partition, c := range counts {
		if c.Lag > 0 {
			key := report.NewKey(partition.Group, partition.TopicID)
			readings[key] = readings[key].Plus(report.Values{
				report.Ready: float32(c.Ready), report.Delayed: float32(c.Delayed),
				report.Blocked: float32(c.Blocked), report.InFlight: float32(c.InFlight),
			})
		}
	}
	k.queuePause = min(len(counts)/sharePartitionsPerStep, maxLagSteps-1)
	k.record(&k.queues, readings, report.Values{})
}

// measureLag is lagSampler.measure. The groups' series come from the scan that the total needs anyway.
func (k *seriesKeeper) measureLag(ctx context.Context) group.LagTotal {
	readings := map[report.Key]report.Values{}
	var key report.Key
	var keyed string // a group's offsets are visited together, so its id is hashed once
	total, complete := k.coordinator.VisitLags(ctx, func(id string, topic protocol.TopicID, records int64) {
		if records == 0 {
			return
		}
		if key.Topic = topic; id != keyed {
			key, keyed = report.NewKey(id, topic), id
		}
		lag := report.Values{report.Lag: float32(records)}
		if records == group.Unknown {
			lag = report.Unknown()
		}
		readings[key] = readings[key].Plus(lag)
	})
	if complete {
		k.record(&k.groups, readings, report.Values{})
	} else {
		k.record(&k.groups, nil, report.Unknown())
	}
	return total
}

// answer serves protocol.SeriesTag.
func (k *seriesKeeper) answer(q report.SeriesQuery, mayDescribe feature.DescribeCheck) (a report.SeriesAnswer, _ error) {
	if len(q.Group) > 0 && !mayDescribe(protocol.Resource{Type: protocol.ResourceGroup, Name: string(q.Group)}) {
		return a, kerr.GroupAuthorizationFailed
	}
	img := k.host.Image().Live()
	wanted := wantedTopics(img, q.Topics, mayDescribe)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case q.Kind == report.TopicRates:
		a.Rates = map[string]report.Values{}
		for key, rates := range k.rates {
			if wanted(key.Topic) {
				a.Rates[img.TopicByID(key.Topic).Name] = rates
			}
		}
	case q.Kind == report.TopicSeries:
		a = k.topics.Sum("", wanted)
	case q.Kind == report.GroupSeries && len(q.Group) > 0:
		a = k.groups.Sum(string(q.Group), wanted)
	case q.Kind == report.QueueSeries && len(q.Group) > 0:
		a = k.queues.Sum(string(q.Group), wanted)
	default:
		return a, protocol.Errorf(kerr.InvalidRequest, "The kind of series %.20q is unknown, or needs a group.", q.Kind)
	}
	a.UptimeMs = time.Since(k.started).Milliseconds()
	return a, nil
}

// wantedTopics passes the existing topics that the caller may describe and, if there are names, has named.
func wantedTopics(img *image.Image, names []string, mayDescribe feature.DescribeCheck) func(id [16]byte) bool {
	named := map[string]bool{}
	for _, name := range names {
		named[name] = true
	}
	return func(id [16]byte) bool {
		t := img.TopicByID(id)
		return t != nil && (len(names) == 0 || named[t.Name]) &&
			mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name})
	}
}
