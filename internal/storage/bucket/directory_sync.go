package bucket

import "time"

const (
	// maxSyncBytes keeps a single fsync well below the stall timeout.
	maxSyncBytes = 32 << 20
	// chunkTime is how much of a sync's latency each chunk may cost.
	chunkTime = time.Millisecond
)

// syncSteps syncs a file while it is written. A store often shares its disk with the log, whose syncs wait for the
// store's, so the steps are small. Where even the quickest sync is slow, as on NFS, they grow to keep the rate up.
type syncSteps struct {
	synced   int64
	quickest time.Duration
}

// wrote syncs if enough of a file's first size bytes are new.
func (s *syncSteps) wrote(size int64, sync func() error) error {
	if step := min((1+int64(s.quickest/chunkTime))*chunkBytes, maxSyncBytes); size-s.synced < step {
		return nil
	}
	began := time.Now()
	err := sync()
	if took := time.Since(began); s.synced == 0 || took < s.quickest {
		s.quickest = took
	}
	s.synced = size
	return err
}
