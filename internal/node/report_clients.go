package node

import (
	"time"

	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// reportUsage serves private.UsageTag.
func (n *Node) reportUsage(_ struct{}, mayDescribe feature.DescribeCheck) (report.Usage, error) {
	return n.metrics.usage.Report(time.Now(), func(topic string) bool {
		return mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
	}), nil
}
