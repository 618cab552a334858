package server

// ring is a ring buffer of calls, oldest first. It grows on demand, and starts again at its first slot whenever it is
// empty, so a client with one request at a time uses one slot. Calls are reused, and never move in memory.
type ring struct {
	slots      []*Call
	head, tail int // positions of the oldest call and of the next one, modulo len(slots)
	limit      int
	light      int // calls that do not count towards limit
}

// maxLight bounds the calls of a connection for which ParkLight makes a difference.
const maxLight = 2048

// lightCost is about the memory of such a call: its reply's buffer, its slot and its handler's state.
const lightCost = smallBuffer + 1<<10

func (r *ring) len() int   { return r.tail - r.head }
func (r *ring) full() bool { return r.len()-r.light == r.limit }

func (r *ring) at(number int) *Call { return r.slots[number%len(r.slots)] }

// oldest is nil if the ring is empty.
func (r *ring) oldest() *Call {
	if r.len() == 0 {
		return nil
	}
	return r.at(r.head)
}

// push takes the next slot; the ring must not be full.
func (r *ring) push(c *Conn) *Call {
	if r.len() == len(r.slots) {
		r.grow()
	}
	i := r.tail % len(r.slots)
	if r.slots[i] == nil {
		r.slots[i] = &Call{Conn: c}
	}
	r.tail++
	return r.slots[i]
}

func (r *ring) grow() {
	slots := make([]*Call, min(max(1, 2*len(r.slots)), r.limit+2*r.light))
	for i := range r.len() {
		slots[i] = r.at(r.head + i)
	}
	r.slots, r.head, r.tail = slots, 0, r.len()
}

// pop removes the oldest.
func (r *ring) pop() {
	i := r.head % len(r.slots)
	if call := r.slots[i]; call.light {
		call.light = false
		r.light--
	}
	if i >= r.limit {
		r.slots[i] = nil // an idle connection keeps no more calls than any other
	}
	r.head++
	r.rewind()
}

// unpush removes the newest.
func (r *ring) unpush() {
	r.tail--
	r.rewind()
}

func (r *ring) rewind() {
	if r.head == r.tail {
		r.head, r.tail = 0, 0
	}
}
