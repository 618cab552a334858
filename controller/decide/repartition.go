package decide

// This file decides the steps by which a topic is replaced with a copy that has another number of partitions. The copy
// is filled in the trash, and takes the name in a swap. See internal/swap/DESIGN.md.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/partitioner"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// repartition decides a client's request, and answers with the id of the copy.
func (d *decision) repartition(name string, req topicrestore.RepartitionRequest) (answer trash.Answer, err error) {
	if err := RequireLevel(d.view, record.LevelOfRepartitions, "Repartitioning a topic"); err != nil {
		return answer, err
	}
	live := d.view.Live().Topic(name)
	if live == nil {
		return answer, protocol.Errorf(kerr.UnknownTopicOrPartition, "Topic %s does not exist.", name)
	}
	var id protocol.TopicID
	copied, swap := d.view.SwapFor(name)
	switch {
	case swap == nil && (req.Partitions == 0 || req.Cancel):
		return answer, d.errNoRepartition(live)
	case swap == nil:
		id, swap, err = d.beginRepartition(live, req)
	case swap.Repartition == nil:
		err = protocol.Errorf(kerr.PolicyViolation, "Topic %s is being restored. Repartition it afterwards.", name)
	case req.Cancel:
		d.cancelRepartition(copied, swap, "An operator has cancelled it.")
		return answer, nil
	case req.Partitions != 0 && (req.Partitions != swap.Partitions || req.Partitioner != swap.Repartition.Partitioner):
		err = protocol.Errorf(kerr.PolicyViolation, "Topic %s is being copied to %d partitions with the "+
			"partitioner %s. Finish that with --finish, or end it with --cancel.",
			name, swap.Partitions, swap.Repartition.Partitioner)
	default:
		id = copied.ID
	}
	if err != nil {
		return answer, err
	}
	if req.Finish != nil {
		swap.Repartition.Finish, swap.Repartition.Refusal = req.Finish, nil
	}
	d.records = append(d.records, d.view.SwapRecords(id, swap)...)
	entry := trash.Entry{ID: id, Partitions: swap.Partitions}
	return trash.Answer{Swaps: true, Topics: []trash.Entry{entry}, Live: swap.Sources[0].ID}, nil
}

func (d *decision) errNoRepartition(t *image.Topic) error {
	var last string
	if outcome := d.view.Return(t.ID).Outcome; outcome != nil && outcome.Cancelled != "" {
		last = " The last attempt was cancelled: " + outcome.Cancelled
	}
	return protocol.Errorf(kerr.InvalidRequest, "Topic %s has %d partitions, and is not being repartitioned.%s",
		t.Name, len(t.Partitions), last)
}

// beginRepartition creates the copy in the trash.
func (d *decision) beginRepartition(
	source *image.Topic, req topicrestore.RepartitionRequest,
) (id protocol.TopicID, _ *topicrestore.Swap, _ error) {
	if _, err := partitioner.Parse(string(req.Partitioner)); err != nil {
		return id, nil, kind(kerr.InvalidRequest, err)
	}
	switch {
	case req.Partitions == len(source.Partitions):
		return id, nil, protocol.Errorf(kerr.InvalidPartitions, "Topic %s has %d partitions already.",
			source.Name, req.Partitions)
	case req.Partitions < 1 || max(req.Partitions, len(source.Partitions)) > topicrestore.MaxRepartitioned:
		return id, nil, protocol.Errorf(kerr.InvalidPartitions, "A topic must have 1 to %d partitions before and "+
			"after it is repartitioned.", topicrestore.MaxRepartitioned)
	case len(d.view.SwappingTopics()) >= maxTopicRestores:
		return id, nil, protocol.Errorf(kerr.PolicyViolation, "At most %d topics can be repartitioned or restored at "+
			"once. Repeat the command when one has finished.", maxTopicRestores)
	}
	shape := d.view.ShapeOf(source)
	plan := &topicrestore.Begin{
		Name: source.Name, Origin: topicrestore.Origin{Topic: source.Name}, ReplicationFactor: int16(shape.Replicas),
		Partitions: make([]topicrestore.Partition, req.Partitions), Configs: map[string]string{},
	}
	maps.Copy(plan.Configs, shape.Configs)
	if d.broker().Bool(config.NewTopicsDiskless) {
		plan.Configs[config.DisklessEnable] = "false" // until takeConfigs
	}
	if !source.ReplicationChosen && shape.Replicas == d.view.DefaultFactor(d.broker()) {
		plan.ReplicationFactor = -1
	}
	if err := d.checkRepartition(source, req.Partitions); err != nil {
		return id, nil, err
	}
	if err := d.checkBackupRestoreForTeam(plan); err != nil {
		return id, nil, err
	}
	id, err := d.createInTrash(plan)
	d.raiseLeaderEpochs(source) // its replicas stop compacting
	return id, &topicrestore.Swap{
		Name: source.Name, Since: d.At, Partitions: req.Partitions, Sources: []topicrestore.Source{{ID: source.ID}},
		Repartition: &topicrestore.Repartition{Partitioner: req.Partitioner},
	}, err
}

// checkRepartition refuses a topic that does not fit. The topic may change during the copy, so the swap checks again.
func (d *decision) checkRepartition(t *image.Topic, partitions int) error {
	refuse := func(why string) error {
		return protocol.Errorf(kerr.PolicyViolation, "Topic %s cannot be repartitioned: %s.", t.Name, why)
	}
	v := d.broker()
	v.Override = d.view.Config(config.Topic, t.Name)
	switch {
	case d.view.IsInternal(t.Name):
		return refuse("it is internal")
	case d.view.MirroredTopic(t.ID).Mirrored():
		return refuse("it is a mirror's copy. Promote it first")
	case d.view.Restoring(t.ID):
		return refuse("it is being restored from the backup")
	case d.hasTableMode(t):
		return refuse("it has an Iceberg table, whose rows have its partitions and offsets")
	case config.Tiered(v.Override) || d.view.HasPointers(t.Name):
		return refuse("it is tiered or diskless, and the copy would have to fit on the brokers' disks. " +
			"`ottla topic copy` fills a new topic")
	case v.Int("retention.bytes") >= 0 && slices.Contains(v.List("cleanup.policy"), "delete"):
		return refuse("retention.bytes limits each partition, and could delete records of the new ones. " +
			"Set it to -1, and choose a new limit afterwards")
	case !d.fitsTrash(t) || d.view.TrashMs(d.broker()) == 0:
		return refuse("the trash would not keep the old topic. Turn it on with " +
			"`ottla config set cluster ottla.trash.ms=1d`")
	case !d.broker().Bool("delete.topic.enable"):
		return refuse("no topic can be replaced while delete.topic.enable is false")
	}
	return cmp.Or(d.checkDeduplicationScope(t),
		d.checkRulesOfChange(t.Name, func(s *image.TopicShape) { s.Partitions = partitions }))
}

// stepRepartition applies the part of a step that concerns the copy. It returns false if the rest must be ignored.
func (d *decision) stepRepartition(t *image.Topic, swap *topicrestore.Swap, step *topicrestore.Step) (goesOn bool) {
	state, report := swap.Repartition, step.Repartition
	switch {
	case report == nil: // only a Problem
		return step.To == swap.Phase
	case report.Cancel != "":
		d.cancelRepartition(t, swap, report.Cancel)
		return false
	case state.Run != "" && state.Run != report.Run:
		return false
	}
	state.CopyState = report.CopyState
	if report.Refusal != nil {
		state.Finish, state.Refusal = nil, report.Refusal
	}
	if step.To != topicrestore.Swapped || swap.Phase == topicrestore.Swapped {
		return true
	}
	if state.Finish == nil {
		return false
	}
	source := d.view.TopicByID(swap.Sources[0].ID) // its deletion would have cancelled the swap
	err := cmp.Or(d.checkRepartition(source, swap.Partitions),
		d.checkTeamPartitions(swap.Name, swap.Partitions-len(source.Partitions), 0))
	if d.view.ShapeOf(source).Replicas > d.view.ShapeOf(t).Replicas {
		err = protocol.Errorf(kerr.PolicyViolation, "The topic has got more replicas than its copy has. Cancel the "+
			"repartition, and begin it again.")
	}
	if err != nil {
		state.Finish, state.Refusal = nil, &topicrestore.Refusal{Reason: *protocol.ErrorMessage(err)}
		d.records = append(d.records, d.view.SwapRecords(t.ID, swap)...)
		return false
	}
	d.takeConfigs(t, source)
	return true
}

// keyCheckTime is how long a producer may place keys by a name's former number of partitions. By default, clients
// refresh their metadata within ten minutes, and give up a record within five.
const keyCheckTime = 30 * time.Minute

// keyCheck is for a topic that takes the name of another one now.
func (d *decision) keyCheck(kind partitioner.Kind, former, t *image.Topic) *topicrestore.KeyCheck {
	numbers := []int{len(former.Partitions)}
	for _, id := range []protocol.TopicID{former.ID, t.ID} {
		if earlier := d.view.KeyCheck(id); earlier != nil && d.now.UnixMilli() < earlier.UntilMs {
			numbers = append(numbers, earlier.Former...)
		}
	}
	slices.Sort(numbers)
	return &topicrestore.KeyCheck{
		Partitioner: kind, Former: slices.Compact(numbers), Partitions: len(t.Partitions),
		UntilMs: d.now.Add(keyCheckTime).UnixMilli(),
	}
}

// takeConfigs gives a topic the configs that another has now.
func (d *decision) takeConfigs(t, from *image.Topic) {
	has, wanted := d.view.Config(config.Topic, t.Name), d.view.Config(config.Topic, from.Name)
	set := func(name string, value *string) {
		d.records = append(d.records, record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: t.Name, Name: name, Value: value,
		}))
	}
	for _, name := range sortedKeys(has) {
		set(name, nil)
	}
	for _, name := range sortedKeys(wanted) {
		set(name, new(wanted[name]))
	}
}

// cancelRepartition leaves the name with the source, or gives it back. The copy has served no client, and is deleted.
// But a recovered quorum may have missed the end of the swap, so while it holds the trash the copy stays there.
func (d *decision) cancelRepartition(copied *image.Topic, swap *topicrestore.Swap, reason string) {
	source := d.view.TopicByID(swap.Sources[0].ID)
	if d.view.HeldTrash() == 0 {
		d.deleteTopic(copied)
	} else {
		d.records = append(d.records, d.view.SwapRecords(copied.ID, nil)...)
		if copied.Trashed == nil {
			d.trashTopic(copied)
		}
	}
	back := d.view.Return(source.ID)
	back.Outcome = &topicrestore.Outcome{Cancelled: reason}
	if source.Trashed == nil {
		d.raiseLeaderEpochs(source) // its replicas compact again
	} else {
		d.records = append(d.records, record.Of(&record.TopicRename{TopicId: source.ID[:], Name: swap.Name}))
		back.Ms, back.Epochs = d.now.UnixMilli(), source.NextLeaderEpochs()
		back.Keys = d.keyCheck(swap.Repartition.Partitioner, copied, source)
	}
	d.records = append(d.records, d.view.ReturnRecords(source.ID, back)...)
}
