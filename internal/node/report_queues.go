package node

import (
	"slices"

	"ottla/controller/image"
	"ottla/internal/push"
	"ottla/internal/report"
	"ottla/internal/retention"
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
	if !slices.ContainsFunc(img.ConfigResources(config.Group), func(group string) bool { return pushes(img, group) }) {
		return ""
	}
	if err := origin.Check(); err != nil {
		return err.Error()
	}
	return ""
}
