package server

import "sync"

// burstWriters send the responses of the connections in the batch poller. Those finish in bursts, and one goroutine that
// writes to many connections costs less than one for each.
type burstWriters struct {
	goroutines sync.WaitGroup

	mu          sync.Mutex
	first, last *responseQueue // linked through nextInBurst
	waiting     int            // length of that list
	running     int            // goroutines that take from it
}

// connsPerBurstWriter is how many connections wait for one goroutine before another starts.
const connsPerBurstWriter = 256

// add has a goroutine call q.write for the caller, who has become q's writer.
func (p *burstWriters) add(q *responseQueue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == nil {
		p.first = q
	} else {
		p.last.nextInBurst = q
	}
	p.last = q
	p.waiting++
	p.startIfNeededLocked()
}

func (p *burstWriters) startIfNeededLocked() {
	if p.waiting > p.running*connsPerBurstWriter {
		p.running++
		p.goroutines.Go((&burstWriter{pool: p}).run)
	}
}

// next returns nil if the list is empty, and the calling goroutine must then end.
func (p *burstWriters) next() *responseQueue {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.first
	if q == nil {
		p.running--
		return nil
	}
	if p.first, q.nextInBurst = q.nextInBurst, nil; p.first == nil {
		p.last = nil
	}
	p.waiting--
	return q
}

// burstWriter is one of the goroutines.
type burstWriter struct {
	pool     *burstWriters
	detached bool
}

func (w *burstWriter) run() {
	for !w.detached {
		q := w.pool.next()
		if q == nil {
			return
		}
		q.out.burstWriter = w
		q.write()
	}
}

// detach is called before the goroutine waits for a client that does not read. It stays with that connection, and
// another takes over the list.
func (w *burstWriter) detach() {
	w.detached = true
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	w.pool.running--
	w.pool.startIfNeededLocked()
}
