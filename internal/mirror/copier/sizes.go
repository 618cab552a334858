package copier

const (
	maxLaneBudget = 32 << 20
	minFetchBytes = 32 << 10
	maxFetchBytes = 8 << 20
)

// fetchSize divides a budget among the lanes of one kind. Under a memory limit, those of all mirrors get 1/32 of it.
// A response's first batch may exceed the size.
func fetchSize(memoryLimit int64, mirrors, sourceBrokers int) int32 {
	budget := int64(maxLaneBudget)
	if memoryLimit > 0 {
		budget = min(budget, memoryLimit/32/int64(max(mirrors, 1)))
	}
	return int32(min(max(budget/int64(max(sourceBrokers, 1)), minFetchBytes), maxFetchBytes))
}

// halvings shrinks a lane's fetches while a quota empties them. An old Kafka never sends a response that is larger
// than the quota allows in its whole window.
type halvings int8

func (h *halvings) note(bytes int, throttled bool) {
	if bytes > 0 {
		*h = max(*h-1, 0)
	} else if throttled && h.limit(maxFetchBytes) > minFetchBytes {
		*h++
	}
}

func (h *halvings) limit(bytes int32) int32 { return max(bytes>>*h, minFetchBytes) }
