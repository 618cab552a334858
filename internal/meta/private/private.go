// Package private describes ottla's own admin requests, which travel as tagged fields of DescribeCluster.
package private

const (
	// FindingsTag asks a broker for its findings.
	FindingsTag = 10_008
	// UsageTag asks a broker who loads it.
	UsageTag = 10_009
)
