package node

import (
	"ottla/controller/image"
	"ottla/group/share/delivery"
	"ottla/group/share/state"
	"ottla/internal/meta/report"
	"ottla/internal/queue/push"
	"ottla/protocol"
)

// heldQueues lists the share partitions of this broker in which some records keep others from being delivered.
func heldQueues(shares *delivery.Manager, pusher *push.Pusher, img *image.Image) (all []report.HeldQueue) {
	byCause := map[string]map[state.Key]string{}
	for key, c := range shares.Counts() {
		cause := string(c.Hold)
		if c.Ready > 0 && pusher.Throttled(key.Group) {
			cause = report.HeldByPush
		}
		if cause == "" {
			continue
		}
		if byCause[cause] == nil {
			byCause[cause] = map[state.Key]string{}
		}
		byCause[cause][key] = cause
	}
	for _, cause := range []string{report.HeldByRetries, report.HeldByLeases, report.HeldByOldest, report.HeldByPush} {
		for _, partitions := range deadLetterFailures(byCause[cause], img) {
			all = append(all, report.HeldQueue(partitions))
		}
	}
	return all
}

// hideHeldQueues removes the names that the caller may not describe.
func hideHeldQueues(all []report.HeldQueue, mayDescribe describeCheck) []report.HeldQueue {
	const hidden = "(hidden)"
	for i, held := range all {
		if !mayDescribe(protocol.Resource{Type: protocol.ResourceGroup, Name: held.Group}) {
			all[i].Group = hidden
		}
		if !mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: held.Topic}) {
			all[i].Topic = hidden
		}
	}
	return all
}
