//go:build linux && !portable

package server

import (
	"cmp"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	gatherLeast   = 20 * time.Millisecond // the shortest batching interval
	gatherMost    = 40 * time.Millisecond // the interval at thousands of events per second
	eventsAtOnce  = 256
	maxDispatches = 1000 // further events wake the readers, which can use all CPUs
	readEvents    = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR
	writeEvents   = unix.EPOLLOUT | unix.EPOLLHUP | unix.EPOLLERR
	pollInterest  = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET&0xffffffff
)

// batchPoller polls the connections whose requests may be read late (see batching.go). It has its own epoll, which it
// checks once per gatherTime while batching pays off; Go's poller would wake a thread for each request. Its goroutine
// starts with the first such connection.
type batchPoller struct {
	batching ReadBatching
	writers  burstWriters

	once  sync.Once
	err   error // from open, which is not retried
	epoll int
	bell  int // an eventfd that ends the goroutine's wait
	timer *time.Timer
	stop  chan struct{}
	ended chan struct{} // nil until it is open

	mu      sync.Mutex
	sockets map[int32]*polledSocket // by descriptor

	events []unix.EpollEvent // owned by the goroutine
	up     []*polledSocket   // scratch space of attend
}

// open creates the epoll and starts the goroutine on its first call.
func (l *batchPoller) open() error {
	l.once.Do(func() {
		if l.epoll, l.err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); l.err != nil {
			return
		}
		if l.bell, l.err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); l.err == nil {
			event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(l.bell)}
			if l.err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, l.bell, &event); l.err != nil {
				_ = unix.Close(l.bell)
			}
		}
		if l.err != nil {
			_ = unix.Close(l.epoll)
			return
		}
		l.mu.Lock()
		l.sockets = make(map[int32]*polledSocket)
		l.mu.Unlock()
		l.events = make([]unix.EpollEvent, eventsAtOnce)
		l.timer, l.stop, l.ended = time.NewTimer(gatherLeast), make(chan struct{}), make(chan struct{})
		go l.run()
	})
	return l.err
}

// close ends the goroutine. The caller has closed all sockets and stopped accepting connections.
func (l *batchPoller) close() {
	l.once.Do(func() { l.err = errShutdown })
	l.writers.goroutines.Wait()
	if l.ended == nil {
		return
	}
	close(l.stop)
	_, _ = unix.Write(l.bell, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	<-l.ended
	_ = unix.Close(l.bell)
	_ = unix.Close(l.epoll)
}

func (l *batchPoller) run() {
	defer close(l.ended)
	last := time.Now()
	for !l.stopped() {
		began, n := l.round()
		l.batching.BatchDispatched()
		if l.batching.BatchingActive() {
			l.gather(time.Until(began.Add(gatherTime(n, began.Sub(last)))))
		}
		last = began
	}
}

// round waits for events and handles all that are pending.
func (l *batchPoller) round() (began time.Time, came int) {
	n := l.poll(0)
	if n == 0 {
		n = l.poll(-1)
	}
	began = time.Now()
	for {
		came += n
		l.attend(l.events[:n], came <= maxDispatches)
		if n < len(l.events) {
			return began, came
		}
		n = l.poll(0)
	}
}

// poll fills l.events and returns their number. It blocks if timeout is -1.
func (l *batchPoller) poll(timeout int) int {
	n, err := unix.EpollWait(l.epoll, l.events, timeout)
	if err != nil && err != unix.EINTR {
		panic(err) // EBADF, EFAULT or EINVAL: a bug here
	}
	return max(n, 0)
}

// gatherTime is how long to collect events, given that n arrived in the last interval. It grows
// with their rate, so that more requests share the cost of a round.
func gatherTime(n int, since time.Duration) time.Duration {
	perSecond := float64(n) / max(since, time.Millisecond).Seconds()
	return min(max(time.Duration(perSecond)*10*time.Microsecond, gatherLeast), gatherMost)
}

func (l *batchPoller) stopped() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// gather sleeps for d, or until the poller stops.
func (l *batchPoller) gather(d time.Duration) {
	l.timer.Reset(d)
	select {
	case <-l.stop:
	case <-l.timer.C:
	}
}

// attend wakes the goroutines that wait for these events. With dispatch, it first tries to handle a
// readable socket itself.
func (l *batchPoller) attend(events []unix.EpollEvent, dispatch bool) {
	l.mu.Lock()
	for _, e := range events {
		l.up = append(l.up, l.sockets[e.Fd])
	}
	l.mu.Unlock()
	for i, s := range l.up {
		if s == nil {
			continue // the eventfd, or a socket that was closed meanwhile
		}
		if events[i].Events&writeEvents != 0 {
			s.write.wake()
		}
		if events[i].Events&readEvents != 0 && !(dispatch && s.tryDispatch()) {
			s.read.wake()
		}
	}
	clear(l.up)
	l.up = l.up[:0]
}

// adopt moves a socket from Go's poller to this one, on a duplicate of its descriptor. The caller
// closes the original.
func (l *batchPoller) adopt(raw syscall.RawConn) (*polledSocket, error) {
	if err := l.open(); err != nil {
		return nil, err
	}
	fd, err := -1, error(nil)
	duplicate := func(from uintptr) { fd, err = unix.FcntlInt(from, unix.F_DUPFD_CLOEXEC, 0) }
	if e := raw.Control(duplicate); e != nil || err != nil {
		return nil, cmp.Or(e, err)
	}
	s := newPolledSocket(l, fd)
	l.mu.Lock()
	l.sockets[int32(fd)] = s
	l.mu.Unlock()
	event := unix.EpollEvent{Events: pollInterest, Fd: int32(fd)}
	if err := unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// leave must be called before the descriptor is closed. Otherwise the epoll keeps its entry for as
// long as another descriptor has the socket open, and refuses that number when it is reused.
func (l *batchPoller) leave(s *polledSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.sockets, int32(s.fd))
	_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, s.fd, nil) // ENOENT: adopt failed to add it
}
