package image

import (
	"strings"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
)

// A queue whose configs a mirror has copied has an internal config with the names of the mirror and of the queue's
// topics, separated by spaces.
const copiedQueueName = "queue.copied"

// CopiedQueue returns the mirror that has copied a queue's configs, or "", and the queue's topics.
func (i *Image) CopiedQueue(group string) (mirror string, topics []string) {
	mirror, rest, _ := strings.Cut(i.Config(internalScope, group)[copiedQueueName], " ")
	return mirror, strings.Fields(rest)
}

// CopiedQueues returns the queues whose configs a mirror has copied, sorted by name.
func (i *Image) CopiedQueues(mirror string) (queues []state.Queue) {
	for _, group := range i.ConfigResources(internalScope) {
		if by, topics := i.CopiedQueue(group); by == mirror {
			queues = append(queues, state.Queue{Group: group, Topics: topics})
		}
	}
	return queues
}

// CopiedQueueRecords returns the records that set CopiedQueue, or remove it if mirror is empty.
func (i *Image) CopiedQueueRecords(mirror string, q state.Queue) []*record.Record {
	if mirror == "" {
		return i.ownerRecords(q.Group, copiedQueueName, "")
	}
	return i.ownerRecords(q.Group, copiedQueueName, mirror+" "+strings.Join(q.Topics, " "))
}
