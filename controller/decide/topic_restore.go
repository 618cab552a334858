package decide

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

const (
	// topicRestorePrincipal tells a TopicRestoreRequest from other envelopes.
	topicRestorePrincipal = "topic-restore"
	// maxTopicRestores bounds the restores that run at once. Each keeps a moment of the backup in its leaders' memory.
	maxTopicRestores = 8
)

// TopicRestoreRequest returns the request that begins or advances the restore of a topic from the backup. A refusal is
// the error of Submit. As with MirrorRequest, a client cannot make a broker pass one on.
func TopicRestoreRequest(c topicrestore.Change) kmsg.Request {
	data, err := json.Marshal(c)
	if err != nil {
		panic(err) // every value of a Change has a JSON form
	}
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(topicRestorePrincipal), RequestData: data}
}

func (d *decision) changeTopicRestore(req *kmsg.EnvelopeRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfUndo, "Restoring a topic"); err != nil {
		return Outcome{}, err
	}
	var c topicrestore.Change
	if err := json.Unmarshal(req.RequestData, &c); err != nil || c == (topicrestore.Change{}) {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "The change of a topic's restore is malformed.")
	}
	var err error
	switch {
	case c.Complete != nil:
		d.completeRestoredPartitions(c.Complete)
	case c.Step != nil:
		err = d.stepSwap(c.Step)
	default:
		err = d.beginTopicRestore(c.Begin)
	}
	if err != nil {
		return Outcome{}, err
	}
	return d.outcome(req.ResponseKind(), false)
}

func (d *decision) beginTopicRestore(b *topicrestore.Begin) error {
	switch {
	case len(b.Partitions) > maxPartitions:
		return errTooManyPartitions
	case len(d.view.RestoringTopics()) >= maxTopicRestores:
		return protocol.Errorf(kerr.PolicyViolation, "%d topics are being restored already. Wait until one has "+
			"finished; `ottla cluster health` lists them.", maxTopicRestores)
	}
	if err := d.checkNoQueueAwaits(b); err != nil {
		return err
	}
	if err := d.checkBackupRestoreForTeam(b); err != nil {
		return err
	}
	var later []*image.Topic
	if b.Merge {
		later = d.view.LaterInTrash(b.Origin.ID, b.Origin.Time.UnixMilli(), b.Name)
	}
	if other, _ := d.view.SwapFor(b.Name); other != nil || d.view.Topic(b.Name) != nil || len(later) > 0 {
		return d.beginHiddenRestore(b, later)
	}
	if err := d.checkNewName(b.Name, false, map[string]string{}); err != nil {
		return err
	}
	id, err := d.createPlanned(b, b.Name)
	d.records = append(d.records, d.view.RestoreRecords(id, &b.Origin, b.Partitions)...)
	return err
}

// beginHiddenRestore creates the topic in the trash, from where it takes the live one's place once it is whole.
func (d *decision) beginHiddenRestore(b *topicrestore.Begin, later []*image.Topic) error {
	if live := d.view.Topic(b.Name); live != nil && live.ID == b.Origin.ID && !b.Replace {
		return protocol.Errorf(kerr.TopicAlreadyExists, "Topic '%s' already exists. Add --replace to take it back to "+
			"that moment and move the present one to the trash, or --as with another name.", b.Name)
	}
	swap, err := d.planSwap(swapRequest{
		Displacement: b.Displacement, name: b.Name, formerName: b.Origin.Topic, partitions: len(b.Partitions),
		later: later, mayDisplace: b.MayDisplace,
	})
	if err != nil {
		return err
	}
	id, err := d.createInTrash(b)
	d.records = slices.Concat(d.records, d.view.RestoreRecords(id, &b.Origin, b.Partitions),
		d.view.SwapRecords(id, swap))
	return err
}

// createInTrash creates a topic that is to take the name b.Name later. After an error the decision's records are void.
func (d *decision) createInTrash(b *topicrestore.Begin) (protocol.TopicID, error) {
	id := d.NewTopicID()
	d.NewTopicID = func() protocol.TopicID { return id }
	_, err := d.createPlanned(b, trash.HiddenName(id))
	d.trashTopic(&image.Topic{ID: id, Name: b.Name})
	return id, err
}

func (d *decision) createPlanned(b *topicrestore.Begin, name string) (protocol.TopicID, error) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: int32(len(b.Partitions)), ReplicationFactor: b.ReplicationFactor,
	}
	for _, name := range sortedKeys(b.Configs) {
		topic.Configs = append(topic.Configs,
			kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(b.Configs[name])})
	}
	d.strict = true
	var created kmsg.CreateTopicsResponseTopic
	err := d.createTopic(&topic, &created)
	return created.TopicID, err
}

// checkNoQueueAwaits refuses a name that the configs of a queue refer to, unless that queue gets its position. It would
// run all finished jobs again.
func (d *decision) checkNoQueueAwaits(b *topicrestore.Begin) error {
	remedy := "Choose another name with --as, or delete that queue first."
	if d.view.MetadataLevel() < record.LevelOfUsableRestores {
		remedy = "Finalize the upgrade, which lets a restore bring positions back, or choose another name with --as."
	}
	for _, queue := range d.view.QueuesFor(b.Name) {
		if !slices.Contains(b.Queues, queue) {
			return protocol.Errorf(kerr.PolicyViolation, "A queue is set up for the name %s. It gets no position from "+
				"that moment, and would deliver all restored records. %s", b.Name, remedy)
		}
	}
	return nil
}

// completeRestoredPartitions ignores a restore that has ended, and what former leaders report.
func (d *decision) completeRestoredPartitions(c *topicrestore.Complete) {
	topic, partitions := d.view.TopicByID(c.ID), d.view.RestorePartitions(c.ID)
	if topic == nil || partitions == nil {
		return
	}
	origin := d.view.RestoreOrigin(c.ID)
	if c.Positions && origin.AwaitsPositions {
		origin.AwaitsPositions, origin.SkippedGroups = false, c.SkippedGroups
	}
	finished := true
	for n := range partitions {
		current := topic.Partitions[n].LeaderEpoch
		if epoch, reported := c.Epochs[int32(n)]; reported && epoch == current {
			partitions[n].CompleteIn = epoch
		}
		finished = finished && partitions[n].CompleteIn == current
	}
	if finished {
		partitions = nil
		d.raiseLeaderEpochs(topic)
	}
	d.records = append(d.records, d.view.RestoreRecords(c.ID, origin, partitions)...)
}
