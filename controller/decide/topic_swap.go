package decide

// This file lets a topic from the trash take the place of a live one. See internal/swap/DESIGN.md.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
	"ottla/protocol/config"
)

const maxSwapSources = 16

// autoCreateTopic is createTopic for a topic that a client only wants to use. An earlier topic of the name may come
// back. So the new one gets its number of partitions, and a mark that lets the restore merge the two.
func (d *decision) autoCreateTopic(t kmsg.CreateTopicsRequestTopic, reply *kmsg.CreateTopicsResponseTopic) error {
	earlier := d.view.TrashedAs(t.Topic)
	if len(earlier) > 0 {
		t.NumPartitions = int32(len(earlier[len(earlier)-1].Partitions))
		if int64(d.view.PartitionCount()+d.newPartitions)+int64(t.NumPartitions) > d.broker().Int("ottla.partitions.max") {
			return protocol.Errorf(kerr.PolicyViolation, "Topic %s is in the trash, which would have to give way to a new "+
				"one under ottla.partitions.max. Restore or purge it.", t.Topic)
		}
	}
	if err := d.createTopic(&t, reply); err != nil {
		return err
	}
	mayReturn := d.view.StorageID() != "" || len(earlier) > 0
	if mayReturn && d.view.MetadataLevel() >= record.LevelOfSwaps && !protocol.IsInternal(t.Topic) {
		d.records = append(d.records, d.view.AutoCreatedRecords(reply.TopicID, true)...)
	}
	return nil
}

// swapRequest is a restore under a name that other topics have or have had.
type swapRequest struct {
	topicrestore.Displacement
	name, formerName string
	partitions       int
	later            []*image.Topic // in the trash, to be merged too
	mayDisplace      bool
}

func errNameTaken(name string) error {
	return protocol.Errorf(kerr.TopicAlreadyExists, "Topic '%s' already exists. Add --merge to keep the records of both "+
		"under this name, --replace to move the present one to the trash, or --as with another name.", name)
}

// planSwap checks a swapRequest.
func (d *decision) planSwap(r swapRequest) (*topicrestore.Swap, error) {
	live := d.view.Topic(r.name)
	merges := r.Merge || (!r.Replace && live != nil && r.name == r.formerName && d.view.AutoCreated(live.ID))
	other, _ := d.view.SwapFor(r.name)
	switch {
	case r.Merge && r.Replace:
		return nil, protocol.Errorf(kerr.InvalidRequest, "A restore cannot both merge and replace.")
	case other != nil && d.view.InRepartition(other):
		return nil, protocol.Errorf(kerr.TopicAlreadyExists, "Topic %s is being repartitioned.", r.name)
	case other != nil:
		return nil, protocol.Errorf(kerr.TopicAlreadyExists, "Another topic is being restored as %s.", r.name)
	case d.view.MetadataLevel() < record.LevelOfSafeDefaults:
		return nil, protocol.Errorf(kerr.TopicAlreadyExists, "Another topic has the name %s, or has had it. Choose "+
			"another name with --as, or finalize the upgrade and repeat the command.", r.name)
	case !merges && !r.Replace && live != nil && d.wasRestored(live):
		return nil, protocol.Errorf(kerr.TopicAlreadyExists, "Topic '%s' has been restored already. --replace would move "+
			"it to the trash, and --as chooses another name.", r.name)
	case !merges && !r.Replace:
		return nil, errNameTaken(r.name)
	case !r.mayDisplace:
		return nil, protocol.Errorf(kerr.TopicAuthorizationFailed, "Another topic has the name %s. To take its place, "+
			"you need Read and Delete on it. Or choose another name with --as.", r.name)
	case len(d.view.SwappingTopics()) >= maxTopicRestores:
		return nil, protocol.Errorf(kerr.PolicyViolation, "At most %d topics can be restored at once. Repeat the command "+
			"when one has finished.", maxTopicRestores)
	case len(r.later) >= maxSwapSources:
		return nil, protocol.Errorf(kerr.PolicyViolation, "At most %d later topics can be merged. Restore some of them "+
			"with --as, or purge them.", maxSwapSources)
	case r.Replace && live != nil && !d.broker().Bool("delete.topic.enable"):
		return nil, protocol.Errorf(kerr.TopicDeletionDisabled, "No topic can be replaced while delete.topic.enable is "+
			"false. Choose another name with --as.")
	case r.Replace && d.view.TrashMs(d.broker()) == 0:
		return nil, protocol.Errorf(kerr.PolicyViolation, "The trash is off, so the replaced topic would be lost. "+
			"Turn it on with `ottla config set cluster ottla.trash.ms=1d`.")
	}
	swap := &topicrestore.Swap{Name: r.name, Since: d.At, Merge: merges, Partitions: r.partitions}
	sources := r.later
	if live != nil {
		sources = append(sources, live)
	}
	for _, t := range sources {
		if err := d.addSource(swap, t); err != nil {
			return nil, err
		}
	}
	return swap, nil
}

func (d *decision) wasRestored(t *image.Topic) bool {
	return d.view.RestoreOrigin(t.ID) != nil || d.view.Return(t.ID).Ms != 0
}

func (d *decision) addSource(swap *topicrestore.Swap, t *image.Topic) error {
	refuse := func(why string) error {
		return protocol.Errorf(kerr.PolicyViolation, "The later topic %s %s, or restore under another name with --as.",
			swap.Name, why)
	}
	switch {
	case d.view.Restoring(t.ID):
		return refuse("is being restored from the backup. Wait for that")
	case t.Trashed == nil && (!d.fitsTrash(t) || d.protectionOf(t.Name) != nil):
		return refuse("is internal, or a mirror's copy. Promote a copy first")
	case d.hasTableMode(t):
		return refuse("has an Iceberg table. Unset " + config.IcebergMode + " first")
	case swap.Merge && len(t.Partitions) != swap.Partitions:
		return protocol.Errorf(kerr.PolicyViolation, "The later topic %s has %d partitions and the earlier one %d, so a "+
			"merge would spread a key over two. Add --replace to move the later one to the trash, from where "+
			"`ottla topic restore %[1]s --id=%[4]s --as NAME` brings it back under another name. "+
			"Or restore the earlier one with --as.", swap.Name, len(t.Partitions), swap.Partitions, t.ID)
	case swap.Merge && t.HasOfflinePartition():
		return refuse("has offline partitions. Bring them back")
	case swap.Merge && len(d.view.Return(t.ID).Unmerged) > 0:
		return refuse("is left from a cancelled restore. Finish that with --merge --id=" + t.ID.String())
	case swap.Merge && d.wasRestored(t):
		return refuse("has been restored itself, so a merge could double records. Use --replace")
	}
	if !swap.HasSource(t.ID) {
		swap.Sources = append(swap.Sources, topicrestore.Source{ID: t.ID})
	}
	return nil
}

// stepSwap ignores a step for a swap that has ended or gone further, because two brokers may briefly drive one.
func (d *decision) stepSwap(step *topicrestore.Step) error {
	t, swap := d.view.TopicByID(step.ID), d.view.Swap(step.ID)
	if t == nil || swap == nil || swap.Since != step.Since || step.To < swap.Phase || step.To > swap.Phase+1 {
		return nil
	}
	if swap.Repartition != nil && !d.stepRepartition(t, swap, step) {
		return nil
	}
	advances, back := step.To > swap.Phase, d.view.Return(t.ID)
	swap.Phase, swap.Problem = step.To, step.Problem
	swap.DrainUntilMs, swap.HoldUntilMs = step.DrainUntilMs, step.HoldUntilMs
	switch {
	case !advances:
	case step.To == topicrestore.Copying:
		back.Starts = append(back.Starts, step.Starts[min(len(back.Starts), len(step.Starts)):]...)
		d.raiseLeaderEpochs(t)
	case step.To == topicrestore.Swapped:
		if err := d.freeName(swap); err != nil {
			d.cancelSwap(t, *protocol.ErrorMessage(err))
			return nil
		}
		d.records = append(d.records, record.Of(&record.TopicRename{TopicId: t.ID[:], Name: swap.Name}))
		d.records = append(d.records, d.view.AutoCreatedRecords(t.ID, false)...)
		back.Ms = d.now.UnixMilli()
	default:
		return d.finishSwap(t, swap, step)
	}
	d.records = slices.Concat(d.records, d.view.SwapRecords(t.ID, swap), d.view.ReturnRecords(t.ID, back))
	return nil
}

// freeName moves the live topic to the trash. It may have changed since the swap began, or be a new one.
func (d *decision) freeName(swap *topicrestore.Swap) error {
	live := d.view.Topic(swap.Name)
	switch {
	case live == nil:
		return d.checkNewName(swap.Name, false, map[string]string{})
	case !swap.HasSource(live.ID) && !(swap.Merge && d.view.AutoCreated(live.ID)):
		return errNameTaken(swap.Name)
	}
	if err := d.addSource(swap, live); err != nil {
		return err
	}
	d.trashTopic(live)
	return nil
}

func (d *decision) finishSwap(t *image.Topic, swap *topicrestore.Swap, step *topicrestore.Step) error {
	for n := range swap.Partitions {
		if n >= len(step.Epochs) || step.Epochs[n] != t.Partitions[n].LeaderEpoch { // an unclean election loses records
			return protocol.Errorf(kerr.FencedLeaderEpoch, "the leader of partition %d has changed", n)
		}
	}
	outcome := &topicrestore.Outcome{
		Merged: swap.Merge, Records: step.Records, Keyless: step.Keyless,
		Unchecked: swap.Merge && step.Records > 0 && config.ChecksSchemas(d.view.Config(config.Topic, t.Name)),
	}
	back := d.view.Return(t.ID)
	for _, source := range swap.Sources {
		switch merged := d.view.TopicByID(source.ID); {
		case swap.Repartition != nil:
			replaced := d.view.Return(source.ID)
			replaced.Repartitioned, back.FormerPartitions = true, len(merged.Partitions)
			back.Keys = d.keyCheck(swap.Repartition.Partitioner, merged, t)
			d.records = append(d.records, d.view.ReturnRecords(source.ID, replaced)...)
		case !swap.Merge:
			if keys := d.view.KeyCheck(source.ID); keys != nil && merged != nil { // the undo of a repartition
				back.Keys = d.keyCheck(keys.Partitioner, merged, t)
			}
		case merged == nil:
			outcome.Incomplete = true
		case step.Keyless == 0:
			d.deleteTopic(merged)
		}
	}
	back.Starts, back.Unmerged, back.Outcome = nil, nil, outcome
	back.Repartitioned = false
	back.Ms, back.Epochs = d.now.UnixMilli(), t.NextLeaderEpochs()
	d.records = slices.Concat(d.records, d.view.SwapRecords(t.ID, nil), d.view.ReturnRecords(t.ID, back))
	d.raiseLeaderEpochs(t)
	return nil
}

// cancelSwap leaves each topic where it is. A later swap goes on after the records that this one has appended.
func (d *decision) cancelSwap(t *image.Topic, reason string) {
	swap := d.view.Swap(t.ID)
	switch {
	case d.view.Restoring(t.ID):
		d.deleteTopic(t)
		return
	case swap.Repartition != nil && swap.Phase < topicrestore.Swapped:
		d.cancelRepartition(t, swap, reason)
		return
	}
	back := d.view.Return(t.ID)
	back.Outcome = &topicrestore.Outcome{Cancelled: reason}
	for _, source := range swap.Sources {
		if swap.Merge && !slices.Contains(back.Unmerged, source.ID) {
			back.Unmerged = append(back.Unmerged, source.ID)
		}
	}
	d.records = slices.Concat(d.records, d.view.SwapRecords(t.ID, nil), d.view.ReturnRecords(t.ID, back))
	d.raiseLeaderEpochs(t)
}

// raiseLeaderEpochs has a topic's replicas take their configuration anew.
func (d *decision) raiseLeaderEpochs(t *image.Topic) {
	for n := range t.Partitions {
		d.raiseLeaderEpoch(t, n)
	}
}
