package clusteradmin

// This file tells what accepting the loss of a partition's only complete copy keeps and loses.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

// onlinePatience is how long AwaitOnline waits for the new leaders, which may first read the object store.
const onlinePatience = 30 * time.Second

// Loss is a partition whose only complete copy is in a log directory that a live broker no longer has.
type Loss struct {
	Topic     string
	Partition int32

	lostOn    []int32
	survivors []int32         // live brokers with a replica that was out of sync
	stored    *status.Outlook // nil if there is no store, or if it cannot be read
	storeErr  error
	online    *status.Offsets // of the new leader, once it serves
}

// PreviewLoss lists the lost partitions of a topic, with what the object store has of them. The client needs
// StorageCommandTimeout.
func PreviewLoss(ctx context.Context, cl *kgo.Client, topic string) ([]Loss, error) {
	losses, err := findLosses(ctx, cl, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // or the ACLs hide it
		err = cmp.Or(admin.LookUpTopic(ctx, cl, topic), err)
	}
	if err != nil || len(losses) == 0 {
		return nil, err
	}
	broker := cl.Broker(int(losses[0].lostOn[0]))
	resp, err := storageadmin.AskStorage(ctx, broker, status.Request{Op: status.PreviewLoss, Topic: topic})
	outlooks := map[int32]*status.Outlook{}
	for i := range resp.Outlooks {
		outlooks[resp.Outlooks[i].Partition] = &resp.Outlooks[i]
	}
	for i := range losses {
		if losses[i].stored = outlooks[losses[i].Partition]; !errors.Is(err, storageadmin.ErrNoTiering) {
			losses[i].storeErr = err
		}
	}
	return losses, nil
}

// AwaitOnline waits for the new leaders of a topic's partitions, and corrects the predictions by what they have.
func AwaitOnline(ctx context.Context, cl *kgo.Client, losses []Loss) {
	ctx, cancel := context.WithTimeout(ctx, onlinePatience)
	defer cancel()
	offline := func(l Loss) bool { return l.online == nil }
	for slices.ContainsFunc(losses, offline) && ctx.Err() == nil {
		// A partition that fails is asked again, and Result reports one that never answers.
		starts, _ := kadm.NewClient(cl).ListStartOffsets(ctx, losses[0].Topic)
		ends, _ := kadm.NewClient(cl).ListEndOffsets(ctx, losses[0].Topic)
		for i := range losses {
			l := &losses[i]
			start, hasStart := starts.Lookup(l.Topic, l.Partition)
			end, hasEnd := ends.Lookup(l.Topic, l.Partition)
			if l.online == nil && hasStart && hasEnd && start.Err == nil && end.Err == nil {
				l.online = &status.Offsets{From: start.Offset, Next: end.Offset}
			}
		}
		if slices.ContainsFunc(losses, offline) {
			retry.Sleep(ctx, 250*time.Millisecond)
		}
	}
	correctByLeaders(context.WithoutCancel(ctx), cl, losses)
}

// correctByLeaders sets the end of what each partition that is online has kept.
func correctByLeaders(ctx context.Context, cl *kgo.Client, losses []Loss) {
	var brokers []int32
	for _, l := range losses {
		if l.stored != nil && l.online != nil {
			brokers = slices.Concat(brokers, l.lostOn, l.survivors)
		}
	}
	if len(brokers) == 0 {
		return
	}
	slices.Sort(brokers)
	skipped := map[int32]status.Offsets{}
	request := status.Request{Op: status.Describe, Topic: losses[0].Topic}
	for _, a := range storageadmin.AskBrokers(ctx, cl, slices.Compact(brokers), request) {
		for i := 0; a.Broker != nil && i < len(a.Broker.Partitions); i++ {
			skipped[a.Broker.Partitions[i].Partition] = a.Broker.Partitions[i].Lost
		}
	}
	for _, l := range losses {
		switch lost := skipped[l.Partition]; {
		case l.stored == nil || l.online == nil:
		case lost.From < lost.Next:
			l.stored.End, l.stored.Committed = lost.From, lost.Next
		case len(l.survivors) > 0 || l.online.Next < l.stored.End: // otherwise the rest is newly written
			l.stored.End = max(l.stored.Start, l.online.Next)
		}
	}
}

// Forecast says what accepting the loss would do.
func (l Loss) Forecast() string {
	name, s := fmt.Sprintf("%s-%d", l.Topic, l.Partition), l.stored
	var sentences []string
	switch {
	case l.Topic == protocol.CatalogTopic:
		sentences = append(sentences, name+" would lose its lists of objects, which leaders then rebuild from the "+
			"object store. Records that were deleted recently may return. If the store has lost objects too, the "+
			"loss of the newest ones may go unnoticed, and compacted topics may get old values of deleted keys back")
	case l.storeErr != nil:
		sentences = append(sentences, fmt.Sprintf("%s would keep what the object store has, if the topic is tiered or "+
			"diskless, and lose the rest. That cannot be counted: %v", name, l.storeErr))
	case s == nil:
		sentences = append(sentences, name+" would lose all records of the lost disk")
	case s.Start < s.End:
		sentences = append(sentences, fmt.Sprintf("%s would keep %s from the object store", name,
			health.SpanOf(s.Start, s.End)))
	default:
		sentences = append(sentences, name+" would keep no record from the object store")
	}
	if s != nil {
		sentences = append(sentences, lossSentences(s, "would lose")...)
	}
	if len(l.survivors) > 0 {
		sentences = append(sentences, fmt.Sprintf("An out-of-sync replica on %s may have some of those records, and "+
			"would keep them", admin.AnyOfNodes(l.survivors)))
	}
	return strings.Join(sentences, ". ") + "."
}

// Result says what accepting the loss has done. It follows AwaitOnline.
func (l Loss) Result() string {
	name := fmt.Sprintf("%s-%d", l.Topic, l.Partition)
	if l.online == nil {
		return name + " has a leader again, which serves no client yet. `ottla cluster health` says what it waits for."
	}
	if l.Topic == protocol.CatalogTopic {
		return name + " is online again, and leaders list their objects again. Check them with `ottla storage verify`."
	}
	kept := *l.online
	switch s := l.stored; { // producers may have written since
	case s != nil && s.Start < s.End:
		kept.Next = min(kept.Next, s.End)
	case len(l.survivors) == 0 && l.storeErr == nil:
		kept.Next = kept.From
	}
	sentences := []string{name + " is online again, without the records of the lost disk"}
	if kept.From < kept.Next {
		sentences[0] = fmt.Sprintf("%s is online again, and has kept %s", name, health.SpanOf(kept.From, kept.Next))
	}
	if l.stored != nil {
		sentences = append(sentences, lossSentences(l.stored, "has lost")...)
	} else if kept.From < kept.Next {
		sentences = append(sentences, "Any later record of the lost disk is lost")
	}
	return strings.Join(sentences, ". ") + "."
}

func lossSentences(s *status.Outlook, loses string) (sentences []string) {
	at := time.UnixMilli(s.JournaledMs).UTC().Format(time.RFC3339)
	switch {
	case s.JournaledMs == 0:
		sentences = append(sentences, fmt.Sprintf("It %s all other records, which the journal has not counted", loses))
	case s.End < s.Committed:
		sentences = append(sentences, fmt.Sprintf("It %s %s, and any written after %s", loses,
			health.SpanOf(s.End, s.Committed), at))
	default:
		sentences = append(sentences, fmt.Sprintf("It %s only records written after %s, if there were any", loses, at))
	}
	if s.Unreadable > 0 {
		sentences = append(sentences, fmt.Sprintf("Objects are missing for %s of those kept, and consumers stop "+
			"there: `ottla storage verify --deep` lists them", admin.Quantity(int(s.Unreadable), "record")))
	}
	return sentences
}
