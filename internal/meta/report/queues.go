package report

// HeldQueue lists the partitions of a topic in which a share group's records wait because of other records.
type HeldQueue struct {
	Group      string  `json:"group"`
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
	Cause      string  `json:"cause"`
}

// The values of HeldQueue.Cause. The first three are also those of sharestatus.Partition.HeldBy.
const (
	HeldByRetries = "retries" // the limit of records that have failed and are not finished
	HeldByLeases  = "leases"  // the limit of records that SQS workers and push hold
	HeldByOldest  = "window"  // Kafka's limit on the distance from the oldest unfinished record
	HeldByPush    = "push"    // push has slowed down after failures
)
