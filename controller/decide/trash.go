package decide

// This file moves topics into the trash, and purges them.

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/marker"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fitsTrash reports whether the trash, if it is on, takes a topic.
func (d *decision) fitsTrash(t *image.Topic) bool { return d.view.TrashRefusal(t) == "" }

func (d *decision) trashTopic(t *image.Topic) {
	d.endClosing(t.ID)
	d.records = append(d.records, record.Of(&record.TopicRename{
		TopicId: t.ID[:], Name: trash.HiddenName(t.ID),
		Trashed: &record.Trashed{Name: t.Name, DeletedMs: d.now.UnixMilli(), AclDigest: d.view.ACLDigest(t.Name)},
	}))
}

// changeTrash decides a trash.Change.
func (d *decision) changeTrash(req *kmsg.EnvelopeRequest) (Outcome, error) {
	var c trash.Change
	err := json.Unmarshal(req.RequestData, &c)
	var answer trash.Answer
	switch t := d.view.TopicByID(c.ID); {
	case err != nil:
		err = protocol.Errorf(kerr.InvalidRequest, "The change of the trash is malformed: %v.", err)
	case c.Action == trash.Expire:
		d.expireTrash(c.MinAgeMs)
	case c.Action == trash.Repartition:
		answer, err = d.repartition(c.As, c.Repartition)
	case t == nil || t.Trashed == nil:
		err = protocol.Errorf(kerr.UnknownTopicID, "The topic has left the trash: it was restored or purged.")
	case c.Reason == "" && d.view.InRepartition(t):
		err = protocol.Errorf(kerr.PolicyViolation, "The repartition of topic %s is working on this topic. End it "+
			"with `ottla topic repartition %[1]s --cancel`.", t.Trashed.Name)
	case c.Action == trash.Restore:
		answer, err = d.restoreTopic(t, c)
	case c.Action != trash.Purge:
		err = protocol.Errorf(kerr.InvalidRequest, "The trash has no action %q.", c.Action)
	case c.Reason != "" && slices.Contains(d.view.InSwap(), t.ID): // the broker's metadata was older
	case c.Reason != "":
		d.purgeEarly(t, c.Reason)
	case !d.broker().Bool("delete.topic.enable"):
		err = protocol.Errorf(kerr.TopicDeletionDisabled, "No topic can be purged while delete.topic.enable is false.")
	default:
		answer.Further = d.purgeInOrder(append([]protocol.TopicID{c.ID}, c.Further...)) - 1
	}
	if err != nil {
		return Outcome{}, err
	}
	resp := req.ResponseKind().(*kmsg.EnvelopeResponse)
	resp.ResponseData, _ = json.Marshal(answer) // strings and numbers always encode
	return d.outcome(resp, false)
}

// purgeInOrder returns how many topics it has purged before the first that it cannot.
func (d *decision) purgeInOrder(ids []protocol.TopicID) int {
	purged := map[protocol.TopicID]bool{}
	for _, id := range ids {
		t := d.view.TopicByID(id)
		if t == nil || t.Trashed == nil || purged[id] || d.view.InRepartition(t) {
			break
		}
		purged[id] = true
		d.deleteTopic(t)
	}
	return len(purged)
}

func (d *decision) expireTrash(minAgeMs int64) {
	all, keepMs := d.view.PurgeableTrash(), max(d.view.TrashMs(d.broker()), minAgeMs)
	for n, t := range all[:min(len(all), trash.MaxPurges)] {
		if t.Trashed.Age(d.now).Milliseconds() >= keepMs {
			d.deleteTopic(t)
		} else if len(all)-n > trash.MaxTopics {
			d.purgeEarly(t, fmt.Sprintf("the trash holds at most %d topics", trash.MaxTopics))
		}
	}
}

func (d *decision) purgeEarly(t *image.Topic, reason string) {
	d.deleteTopic(t)
	d.records = append(d.records, image.EarlyPurgeRecord(d.now, reason))
}

// purgeForPartitions purges the oldest topics in the trash until the view's partitions are fewer by excess. Topics
// that the decision has purged already count.
func (d *decision) purgeForPartitions(excess int64) {
	if excess <= 0 {
		return
	}
	purged := map[protocol.TopicID]bool{}
	for _, r := range d.records {
		if k := r.GetTopicDeletion(); k != nil {
			purged[protocol.TopicID(k.TopicId)] = true
		}
	}
	for _, t := range d.view.PurgeableTrash() {
		if excess > 0 && !purged[t.ID] {
			d.purgeEarly(t, "new partitions would have exceeded ottla.partitions.max")
		}
		excess -= int64(len(t.Partitions))
	}
}

// copyingOf is copying, but an offline partition in the trash takes no other partition's turn.
func (d *decision) copyingOf(t *image.Topic, p *image.Partition) int {
	if t.Trashed != nil && p.Leader == protocol.NoBroker {
		return 0
	}
	return d.copying(p)
}

// checkTrashChange refuses a trash that would not be in force. after are the new configs of a broker or the cluster.
func (d *decision) checkTrashChange(broker string, after map[string]string) error {
	value := after[marker.TrashMs]
	if value == "" || value == "0" || value == d.view.Config(config.Broker, broker)[marker.TrashMs] {
		return nil
	}
	return RequireLevel(d.view, record.LevelOfUndo, "The trash")
}
