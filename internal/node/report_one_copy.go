package node

import (
	"slices"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// topicsWithOneCopy returns report.Node.OneCopy.
func topicsWithOneCopy(img *image.Image, self protocol.BrokerID, mayDescribe feature.DescribeCheck) (names []string) {
	for t := range img.Topics() {
		commitsAlone := func(p image.Partition) bool {
			return p.Leader == self && len(p.ISR) == 1 && p.TargetFactor() > 1 &&
				p.MinISR(img.ConfiguredMinISR(t.Name)) == 1
		}
		resource := protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name}
		if len(names) < report.MaxOneCopyTopics && slices.ContainsFunc(t.Partitions, commitsAlone) && mayDescribe(resource) {
			names = append(names, t.Name)
		}
	}
	return names
}
