package retention

// This file makes the default retention.ms wait for the dead letters that are not yet redriven or discarded. The
// position of a queue's redrive holds them, as the queue's own position holds its jobs.

import (
	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// redriveKeys returns the positions of the redrives that hold letters in some logs. They need not exist yet.
func redriveKeys(o Options, img *image.Image, listings stateListings, logs []*log.Log) (keys []state.Key) {
	byTopic := map[string][]*log.Log{}
	for _, l := range logs {
		if name := l.TopicPartition().Topic; keepsLetters(img.Config(config.Topic, name), l) {
			byTopic[name] = append(byTopic[name], l)
		}
	}
	if len(byTopic) == 0 {
		return nil
	}
	hasState := map[string]bool{}
	for key := range listings.keys {
		hasState[key.Group] = true
	}
	for _, queue := range img.ConfigResources(config.Group) {
		configs := config.Values{Override: img.Config(config.Group, queue)}
		topic := configs.String("errors.deadletterqueue.topic.name")
		switch {
		case len(byTopic[topic]) == 0, !config.IsQueue(configs.Override):
			continue
		case config.LeftByDeletedQueue(configs.Override) && !hasState[queue]: // no consumer has brought it back
			continue
		case config.RedriveTarget(configs) != "": // the letters are the jobs of that queue
			continue
		}
		for _, l := range byTopic[topic] {
			key := state.Key{Group: queue, TopicID: l.TopicID(), Partition: l.TopicPartition().Partition}
			if o.MayWriteLetters(queue, topic) || mayHold(o, img, key) {
				key.Group = protocol.RedrivePrefix + queue
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// keepsLetters reports whether a topic takes dead letters, and has the default retention.ms. A broker's setting
// that equals the default is no choice, because Kafka's sample properties have it.
func keepsLetters(configs map[string]string, l *log.Log) bool {
	topic := config.Values{Override: configs}
	return topic.Bool("errors.deadletterqueue.group.enable") && !topic.IsSet("retention.ms") &&
		l.Config().RetentionMs == topic.Int("retention.ms")
}

// inheritedLetters returns the offset below which the letters are those of a deleted queue with the same name.
func inheritedLetters(img *image.Image, queue string, l *log.Log) protocol.Offset {
	deleted := config.PredecessorOf(img.Config(config.Group, queue))
	return protocol.Offset(deleted.End(l.TopicID().String(), l.TopicPartition().Partition, int64(l.LogEndOffset())))
}
