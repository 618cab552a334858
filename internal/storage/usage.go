package storage

import (
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// minUsagePeriod keeps the first records of a topic from counting as a lasting rate.
const minUsagePeriod = time.Minute

func (s *Service) describeUsage(mayDescribe func(protocol.Resource) bool) *status.Usage {
	img, v := s.o.Cluster.Image(), s.o.Settings()
	racks := map[string]bool{}
	for _, b := range img.Brokers() {
		racks[img.Rack(b.ID)] = true
	}
	u := &status.Usage{
		LingerMs: v.Int("ottla.diskless.linger.ms"), SharedObjectBytes: v.Int("ottla.diskless.object.bytes"),
		UploadIntervalMs: v.Int("ottla.storage.upload.interval.ms"), RangeObjectBytes: v.Int("ottla.storage.object.bytes"),
		JournalIntervalMs: v.Int("ottla.storage.journal.interval.ms"), Brokers: len(img.Brokers()), Racks: len(racks),
	}
	for t := range img.Live().Topics() {
		bytes, records, since := s.o.Cluster.Replicas.Appended(t.ID)
		if bytes == 0 || protocol.IsInternal(t.Name) ||
			!mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name}) {
			continue
		}
		topic, seconds := describePlacement(img, t), max(time.Since(since), minUsagePeriod).Seconds()
		topic.BytesPerSecond, topic.RecordsPerSecond = float64(bytes)/seconds, float64(records)/seconds
		u.Topics = append(u.Topics, topic)
	}
	return u
}

func describePlacement(img *image.Image, t *image.Topic) status.TopicUsage {
	brokers := map[protocol.BrokerID]bool{}
	var remote, covered float64
	for i := range t.Partitions {
		replicas, own := t.Partitions[i].Replicas, map[string]bool{}
		for _, id := range replicas {
			rack := img.Rack(id)
			if brokers[id], own[rack] = true, true; rack != img.Rack(replicas[0]) {
				remote++
			}
		}
		covered += float64(len(own))
	}
	configs, n := img.Config(config.Topic, t.Name), len(t.Partitions)
	return status.TopicUsage{
		Topic: t.Name, Diskless: config.Diskless(configs), Tiered: config.Tiered(configs), Partitions: n,
		Brokers: len(brokers), RemoteFollowers: remote / float64(n), CoveredRacks: covered / float64(n),
	}
}
