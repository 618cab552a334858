package node

import (
	"slices"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// reportShortISRs sets n.OneCopy and n.BelowMinISR.
func reportShortISRs(n *report.Node, img *image.Image, mayDescribe feature.DescribeCheck) {
	topics := func(matches func(p *image.Partition, minISR int) bool) (names []string) {
		for t := range img.Topics() {
			hasMatch := slices.ContainsFunc(t.Partitions, func(p image.Partition) bool {
				isShort := int32(p.Leader) == n.ID && len(p.ISR) < p.TargetFactor()
				return isShort && matches(&p, p.MinISR(img.ConfiguredMinISR(t.Name)))
			})
			resource := protocol.Resource{Type: protocol.ResourceTopic, Name: t.Name}
			if hasMatch && len(names) < report.MaxOneCopyTopics && mayDescribe(resource) {
				names = append(names, t.Name)
			}
		}
		return names
	}
	n.OneCopy = topics(func(p *image.Partition, minISR int) bool { return len(p.ISR) == 1 && minISR == 1 })
	n.BelowMinISR = topics(func(p *image.Partition, minISR int) bool { return len(p.ISR) < minISR })
}
