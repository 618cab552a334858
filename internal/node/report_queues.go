package node

import (
	"iter"
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/internal/meta/report"
	"ottla/internal/queue/push"
	"ottla/internal/queue/retention"
	"ottla/protocol"
	"ottla/protocol/config"
)

// queueProblems finds the share groups that wait for an operator because of a user's rights.
func queueProblems(img *image.Image, blockages []retention.Blockage, may describeCheck) (all []report.QueueProblem) {
	shown := func(of protocol.ResourceType, name string) string {
		if may(protocol.Resource{Type: of, Name: name}) {
			return name
		}
		return ""
	}
	orphans := img.OrphanedQueues()
	for _, q := range orphans[:min(len(orphans), report.MaxQueueProblems)] {
		all = append(all, report.QueueProblem{Group: shown(protocol.ResourceGroup, q.Group), Cause: q.Cause.Error()})
	}
	for _, b := range blockages[:min(len(blockages), report.MaxQueueProblems)] {
		all = append(all, report.QueueProblem{
			Group: shown(protocol.ResourceGroup, b.Group), Topic: shown(protocol.ResourceTopic, b.Topic), Kept: b.Reason,
		})
	}
	return all
}

// pushHeld returns why the broker pushes for no queue. It is empty if the cluster has no such queue.
func pushHeld(img *image.Image, origin *push.Origin) string {
	if !hasPushQueue(img) {
		return ""
	}
	if err := origin.Check(); err != nil {
		return err.Error()
	}
	return ""
}

// narrowedQueues finds the FIFO queues of report.Node.NarrowedQueues. The controller refuses a second partition for the
// topic of a FIFO queue's own name, but it does not know which other topics a share group consumes.
type narrowedQueues struct {
	mu    sync.Mutex
	names []string
}

// find replaces the names, given the share partitions that this broker leads.
func (q *narrowedQueues) find(img *image.Image, led iter.Seq[state.Key]) {
	var names []string
	for key := range led {
		if key.Partition != 0 || !config.DeduplicatesWholeQueue(key.Group, img.Config(config.Group, key.Group)) {
			continue
		}
		if t := img.TopicByID(key.TopicID); t != nil && len(t.Partitions) > 1 {
			names = append(names, key.Group)
		}
	}
	slices.Sort(names)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.names = names[:min(len(names), report.MaxQueueProblems)]
}

func (q *narrowedQueues) report(may describeCheck) []string {
	q.mu.Lock()
	names := slices.Clone(q.names)
	q.mu.Unlock()
	for i, name := range names {
		if !may(protocol.Resource{Type: protocol.ResourceGroup, Name: name}) {
			names[i] = ""
		}
	}
	return names
}

// followLedQueues gets the share partitions that this broker leads, every few seconds.
func (n *Node) followLedQueues(led iter.Seq[state.Key]) {
	n.assignPush(led)
	n.narrowed.find(n.metadata.Image(), led)
}
