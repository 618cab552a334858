package log

// semaphore is a lock that may be held across disk I/O. It is a channel, because the clock of a synctest bubble
// stands still while a goroutine waits for a mutex.
type semaphore chan struct{}

func newSemaphore() semaphore { return make(semaphore, 1) }

func (s semaphore) acquire() { s <- struct{}{} }
func (s semaphore) release() { <-s }

func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}
