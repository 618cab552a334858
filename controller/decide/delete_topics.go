package decide

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/quota"
)

// deleteTopics decides key 20, in the order of the request. The broker's handler has refused malformed entries.
func (d *decision) deleteTopics(req *kmsg.DeleteTopicsRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	if !d.broker().Bool("delete.topic.enable") {
		return Outcome{}, kerr.TopicDeletionDisabled
	}
	d.strict = req.Version >= 5 && !tagged.Has(&req.UnknownTags, quota.PermissiveTag)
	skipTables := protocol.SkipsTable(&req.UnknownTags)
	list := req.Topics
	for n := range req.TopicNames {
		list = append(list, kmsg.DeleteTopicsRequestTopic{Topic: &req.TopicNames[n]})
	}
	seen := map[*image.Topic]bool{}
	for _, t := range list {
		reply := kmsg.NewDeleteTopicsResponseTopic()
		reply.Topic, reply.TopicID = t.Topic, t.TopicID
		topic, err := findTopicToDelete(d.view.Live(), t)
		if err == nil && seen[topic] {
			continue
		}
		seen[topic] = true
		if err == nil && d.protectionOf(topic.Name) != nil {
			err = d.protectionOf(topic.Name).deletionError()
		}
		if err == nil && !skipTables {
			err = d.closeForTable(topic)
		}
		if err == nil {
			err = d.charge(len(topic.Partitions))
		}
		if err == nil {
			reply.Topic, reply.TopicID = &topic.Name, topic.ID
			d.discardTopic(topic, &req.UnknownTags, &reply.UnknownTags)
		}
		reply.ErrorCode, reply.ErrorMessage = protocol.ErrorCode(err), words(err)
		resp.Topics = append(resp.Topics, reply)
	}
	resp.ThrottleMillis = d.throttleMs()
	return d.outcome(resp, false)
}

// discardTopic moves a topic into the trash or deletes it, as the tags of the request ask.
func (d *decision) discardTopic(topic *image.Topic, asked, reply *kmsg.Tags) {
	if restored, _ := d.view.SwapFor(topic.Name); restored != nil {
		d.cancelSwap(restored, "Topic "+topic.Name+" was deleted meanwhile.")
	}
	if tagged.Has(asked, trash.PurgeTag) || d.view.TrashMs(d.broker()) == 0 || !d.fitsTrash(topic) {
		d.deleteTopic(topic)
		return
	}
	d.trashTopic(topic)
	if tagged.Has(asked, trash.KeptTag) {
		reply.Set(trash.KeptTag, nil)
	}
}

func (d *decision) deleteTopic(topic *image.Topic) {
	d.records = append(d.records, d.view.DeletionRecords(topic)...)
	d.endClosing(topic.ID)
}

func findTopicToDelete(v *image.Image, t kmsg.DeleteTopicsRequestTopic) (*image.Topic, error) {
	topic, unknown := v.TopicByID(t.TopicID), kerr.UnknownTopicID
	if t.Topic != nil {
		topic, unknown = v.Topic(*t.Topic), kerr.UnknownTopicOrPartition
	}
	if topic == nil {
		return nil, unknown
	}
	return topic, nil
}
