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
	gatherLeast   = 20 * time.Millisecond // how long what patient connections send gathers
	gatherMost    = 40 * time.Millisecond // the same while thousands come in a second
	eventsAtOnce  = 256
	visitsAtOnce  = 1000 // beyond so many the readers are woken: they work on all processors
	readEvents    = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR
	writeEvents   = unix.EPOLLOUT | unix.EPOLLHUP | unix.EPOLLERR
	lobbyInterest = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET&0xffffffff
)

// lobby is where patient connections wait for their peers: in an epoll of its own, that is asked once every gatherTime while that is worth while. Go's own would wake a thread for each
// of them. It has a goroutine from the first such connection on, which also does what the readers would be woken for, as long as that is little: see visit.go.
type lobby struct {
	patience Patience
	post     post

	once  sync.Once
	err   error // of opening it; it is not tried again
	epoll int
	bell  int // an eventfd that ends the goroutine's wait
	timer *time.Timer
	stop  chan struct{}
	ended chan struct{} // nil until it is open

	mu      sync.Mutex
	sockets map[int32]*patientSocket // by descriptor

	events []unix.EpollEvent // the goroutine's
	up     []*patientSocket  // memory of attend
}

// open makes the epoll and starts the goroutine, the first time.
func (l *lobby) open() error {
	l.once.Do(func() {
		if l.epoll, l.err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); l.err != nil {
			return
		}
		if l.bell, l.err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); l.err == nil {
			if l.err = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, l.bell, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(l.bell)}); l.err != nil {
				_ = unix.Close(l.bell)
			}
		}
		if l.err != nil {
			_ = unix.Close(l.epoll)
			return
		}
		l.mu.Lock()
		l.sockets = make(map[int32]*patientSocket)
		l.mu.Unlock()
		l.events = make([]unix.EpollEvent, eventsAtOnce)
		l.timer, l.stop, l.ended = time.NewTimer(gatherLeast), make(chan struct{}), make(chan struct{})
		go l.run()
	})
	return l.err
}

// close ends the goroutine. All sockets are closed, and no connection comes any more.
func (l *lobby) close() {
	l.once.Do(func() { l.err = ErrShutdown })
	l.post.couriers.Wait()
	if l.ended == nil {
		return
	}
	close(l.stop)
	_, _ = unix.Write(l.bell, []byte{1, 0, 0, 0, 0, 0, 0, 0})
	<-l.ended
	_ = unix.Close(l.bell)
	_ = unix.Close(l.epoll)
}

func (l *lobby) run() {
	defer close(l.ended)
	last := time.Now()
	for !l.stopped() {
		began, n := l.round()
		l.patience.Gathered()
		if l.patience.Worthwhile() {
			l.gather(time.Until(began.Add(gatherTime(n, began.Sub(last)))))
		}
		last = began
	}
}

// round waits for events and attends to all that have come.
func (l *lobby) round() (began time.Time, came int) {
	n := l.poll(0)
	if n == 0 {
		n = l.poll(-1)
	}
	began = time.Now()
	for {
		came += n
		l.attend(l.events[:n], came <= visitsAtOnce)
		if n < len(l.events) {
			return began, came
		}
		n = l.poll(0)
	}
}

// poll puts into events what has come, and tells how much; it waits if timeout is -1.
func (l *lobby) poll(timeout int) int {
	n, err := unix.EpollWait(l.epoll, l.events, timeout)
	if err != nil && err != unix.EINTR {
		panic(err) // EBADF, EFAULT or EINVAL: ours
	}
	return max(n, 0)
}

// gatherTime is how long events are to gather if n came within the time since they began to: the more there are, the more of them share what each gathering costs.
func gatherTime(n int, since time.Duration) time.Duration {
	perSecond := float64(n) / max(since, time.Millisecond).Seconds()
	return min(max(time.Duration(perSecond)*10*time.Microsecond, gatherLeast), gatherMost)
}

func (l *lobby) stopped() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// gather lets events come.
func (l *lobby) gather(d time.Duration) {
	l.timer.Reset(d)
	select {
	case <-l.stop:
	case <-l.timer.C:
	}
}

// attend does what has come up, if it is to visit, or wakes who waits for it.
func (l *lobby) attend(events []unix.EpollEvent, visit bool) {
	l.mu.Lock()
	for _, e := range events {
		l.up = append(l.up, l.sockets[e.Fd])
	}
	l.mu.Unlock()
	for i, s := range l.up {
		if s == nil {
			continue // the bell, or closed meanwhile
		}
		if events[i].Events&writeEvents != 0 {
			s.write.wake()
		}
		if events[i].Events&readEvents != 0 && !(visit && s.visited()) {
			s.read.wake()
		}
	}
	clear(l.up)
	l.up = l.up[:0]
}

// adopt has the lobby wait for the connection's socket from now on, by another descriptor than Go's, which the caller closes.
func (l *lobby) adopt(raw syscall.RawConn) (*patientSocket, error) {
	if err := l.open(); err != nil {
		return nil, err
	}
	fd, err := -1, error(nil)
	if e := raw.Control(func(from uintptr) { fd, err = unix.FcntlInt(from, unix.F_DUPFD_CLOEXEC, 0) }); e != nil || err != nil {
		return nil, cmp.Or(e, err)
	}
	s := newPatientSocket(l, fd)
	l.mu.Lock()
	l.sockets[int32(fd)] = s
	l.mu.Unlock()
	if err := unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: lobbyInterest, Fd: int32(fd)}); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// leave is called before the descriptor is closed. The epoll would keep an entry for its number as long as another descriptor has the socket open, and refuse the number from then on.
func (l *lobby) leave(s *patientSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.sockets, int32(s.fd))
	_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, s.fd, nil) // ENOENT: it was never in
}
