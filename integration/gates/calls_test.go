//go:build gates

package gates

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// waiting lists the system calls with which the Go runtime waits, wakes threads and manages memory.
var waiting = strings.Fields(`futex epoll_pwait epoll_wait epoll_ctl nanosleep clock_nanosleep sched_yield tgkill getpid
	rt_sigreturn rt_sigaction rt_sigprocmask madvise mmap munmap clone clone3 gettid sigaltstack restart_syscall
	timer_settime timer_create timer_delete prctl rseq set_robust_list mprotect`)

var syncing = []string{"fsync", "fdatasync", "syncfs", "sync_file_range"}

// calls counts system calls by their kind of cost.
type calls map[kind]int

// A line of strace's output starts a call, ends it, or both. The groups are the thread, the name and the first argument.
var (
	callStart = regexp.MustCompile(`^(\d+) +(\w+)\((\w*)`)
	callEnd   = regexp.MustCompile(`^(\d+) .*\) += (-1 )?`)
)

// parseCalls counts the completed calls in the output of strace -f -e raw=all. Calls that failed, and those on the
// descriptors in wakeUps, count as waiting: their number depends on how busy the machine is.
func parseCalls(output string, wakeUps []int64) calls {
	c := calls{}
	started := map[string][]string{}
	for line := range strings.Lines(output) {
		if start := callStart.FindStringSubmatch(line); start != nil {
			started[start[1]] = start
		}
		end := callEnd.FindStringSubmatch(line)
		if end == nil || started[end[1]] == nil {
			continue
		}
		name, failed := started[end[1]][2], end[2] != ""
		fd, err := strconv.ParseInt(started[end[1]][3], 0, 64)
		wakeUp := (name == "read" || name == "write") && err == nil && slices.Contains(wakeUps, fd)
		switch {
		case failed || wakeUp || slices.Contains(waiting, name):
			c[waitCalls]++
		case slices.Contains(syncing, name):
			c[syncCalls]++
			c[ioCalls]++
		default:
			c[ioCalls]++
		}
	}
	return c
}

func (c calls) perRequest(requests int) map[kind]float64 {
	costs := map[kind]float64{}
	for _, k := range []kind{ioCalls, syncCalls, waitCalls} {
		costs[k] = float64(c[k]) / float64(requests)
	}
	return costs
}

func TestParseCalls(t *testing.T) {
	c := parseCalls(`11 futex(0x25f3078, 0x80, 0, 0, 0, 0 <unfinished ...>
12 read(0x9, 0xc000, 0x1000)         = 0x20
12 read(0x9, 0xc000, 0x1000 <unfinished ...>
13 write(0x7, 0xc100, 0x8)           = 0x8
12 <... read resumed>)               = -1 EAGAIN (Resource temporarily unavailable)
13 fdatasync(0xa <unfinished ...>
11 <... futex resumed>)              = 0
13 <... fdatasync resumed>)          = 0
12 read(0x7, 0xc200, 0x8)            = 0x8
12 write(0x9, 0xc300, 0x10 <detached ...>
`, []int64{7})
	if want := (calls{ioCalls: 2, syncCalls: 1, waitCalls: 4}); !maps.Equal(c, want) {
		t.Fatalf("counted %v, want %v", c, want)
	}
	if costs := c.perRequest(2); costs[ioCalls] != 1 || costs[syncCalls] != 0.5 || costs[waitCalls] != 2 {
		t.Errorf("costs per request: %v", costs)
	}
}
