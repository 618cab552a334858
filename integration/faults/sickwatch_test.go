//go:build faults

package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
	"ottla/internal/meta/finding"
)

// What a brokerEvent can be besides the cause for which a broker has stepped aside.
const (
	wasFenced   = "fenced"
	hasReturned = "returned"
)

// brokerEvent is a change of a broker's state that a node has logged.
type brokerEvent struct {
	broker int32
	what   string
	line   string
	at     time.Time
}

func (e brokerEvent) isStepAside() bool { return e.what != wasFenced && e.what != hasReturned }

var brokerEventLine = regexp.MustCompile(
	`(?m)^.*broker (is down;|has stepped aside|has returned).* broker=(\d+)(?: cause=(\w+))?.*$`)

// brokerEvents reads the log of the node's latest process.
func (n *node) brokerEvents() (events []brokerEvent) {
	n.rig.Helper()
	text, err := os.ReadFile(n.log)
	n.rig.must(err, "read the log of node %d", n.number)
	for _, match := range brokerEventLine.FindAllStringSubmatch(string(text), -1) {
		id, err := strconv.ParseInt(match[2], 10, 32)
		n.rig.must(err, "%s", match[0])
		e := brokerEvent{broker: int32(id), what: match[3], line: match[0]}
		stamp, _, _ := strings.Cut(strings.TrimPrefix(e.line, "time="), " ")
		e.at, err = time.Parse(time.RFC3339, stamp)
		n.rig.must(err, "%s", e.line)
		switch match[1] {
		case "is down;":
			e.what = wasFenced
		case "has returned":
			e.what = hasReturned
		}
		events = append(events, e)
	}
	return events
}

// partitionState is a partition as a Metadata response describes it.
type partitionState struct {
	topic string
	kmsg.MetadataResponseTopicPartition
}

func (p partitionState) String() string {
	return fmt.Sprintf("%s-%d has leader %d and ISR %v", p.topic, p.Partition, p.Leader, p.ISR)
}

// partitions returns the partitions of all topics, internal ones included.
func (n *node) partitions() (all []partitionState, err error) {
	conn, err := dialRaw(n.kafka)
	if err != nil {
		return nil, err
	}
	defer conn.close()
	resp, err := conn.metadata()
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all = append(all, partitionState{*t.Topic, p})
		}
	}
	return all, nil
}

// awaitPartitions waits until a node shows every partition in the wanted state. It has more patience than poll,
// because a slow node truncates its logs one after the other before it can join their ISRs.
func (n *node) awaitPartitions(what string, isWanted func(partitionState) bool) {
	n.rig.Helper()
	const limit = 3 * patience
	for began := time.Now(); ; elapse(50 * time.Millisecond) {
		all, err := n.partitions()
		others := slices.DeleteFunc(all, isWanted)
		if err == nil && len(others) == 0 {
			return
		}
		if time.Since(began) > limit {
			n.rig.Fatalf("%s: not within %v at node %d: %v (error: %v)",
				what, limit, n.number, others[:min(len(others), 3)], err)
		}
	}
}

func isFullyInSync(p partitionState) bool { return len(p.ISR) == len(p.Replicas) }

// every calls a function in the background, with pauses in between. stop returns after the last call.
func (r *rig) every(pause time.Duration, do func(ctx context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			do(ctx)
			select {
			case <-ctx.Done():
			case <-time.After(pause):
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	r.Cleanup(stop)
	return stop
}

// watchISRs samples a node's metadata. The function that it returns ends that, and fails the case if an ISR had
// fewer than two replicas. It may be called again.
func (n *node) watchISRs() (judge func()) {
	verdict := history.Verdict{Judge: "isr-floor"}
	stop := n.rig.every(100*time.Millisecond, func(context.Context) {
		all, _ := n.partitions() // the case itself notices a node that does not answer
		short := slices.IndexFunc(all, func(p partitionState) bool { return len(p.ISR) < 2 })
		if short < 0 {
			return
		}
		verdict.Violations++
		if len(verdict.Witnesses) < 5 {
			verdict.Witnesses = append(verdict.Witnesses, time.Now().Format(time.StampMilli)+": "+all[short].String())
		}
	})
	return sync.OnceFunc(func() {
		stop()
		n.rig.hear(verdict)
	})
}

// healthWatch runs "ottla cluster health" again and again, as a monitor does.
type healthWatch struct {
	stop func()

	mu     sync.Mutex
	named  map[int32]time.Time // when health first said that a node has stepped aside or is down
	slow   map[int32][]string  // the notices that a node is slow and has not stepped aside; -1: most nodes are
	latest string
}

func (n *node) watchHealth(pause time.Duration) *healthWatch {
	n.rig.Helper()
	binary, err := build("")
	n.rig.must(err, "build")
	w := &healthWatch{named: map[int32]time.Time{}, slow: map[int32][]string{}}
	w.stop = n.rig.every(pause, func(ctx context.Context) {
		output, err := exec.CommandContext(ctx, binary, "cluster", "health", "-o", "json", "-b", n.kafka).Output()
		var findings []finding.Finding
		if err == nil {
			err = json.Unmarshal(output, &findings)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.latest = fmt.Sprintf("%s (error: %v)", output, err)
		for _, f := range findings {
			if f.Kind == finding.Slow {
				w.slow[f.Node] = append(w.slow[f.Node], f.Message)
			}
			isOut := f.Kind == finding.SteppedAside || f.Kind == finding.Down
			if isOut && w.named[f.Node].IsZero() {
				w.named[f.Node] = time.Now()
			}
		}
	})
	return w
}

// awaitNamed returns when health first named a node, and ends the watch.
func (w *healthWatch) awaitNamed(n *node) (at time.Time) {
	n.rig.Helper()
	err := poll("a finding", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		at = w.named[n.number]
		return !at.IsZero()
	})
	w.stop()
	n.rig.must(err, "health does not name node %d: %s", n.number, w.latest)
	return at
}

// latencyWindow is the time over which a producer's p99 is taken.
const latencyWindow = 3 * time.Second

// ack is when a record was acknowledged and how long that took, on the clock of its load.
type ack struct{ at, took time.Duration }

// acksSince returns the acknowledgements of a producer, oldest first.
func (l *load) acksSince(producer int, since time.Time) (acks []ack) {
	from := int64(since.Sub(l.zero))
	l.mu.Lock()
	for _, op := range l.heard[producer].ops {
		if op.Outcome == history.OK && op.Done >= from {
			acks = append(acks, ack{time.Duration(op.Done - from), time.Duration(op.Done - op.Invoke)})
		}
	}
	l.mu.Unlock()
	slices.SortFunc(acks, func(a, b ack) int { return int(a.at - b.at) })
	return acks
}

// pace is what a producer achieves in a latencyWindow.
type pace struct {
	acks int
	p99  time.Duration
}

func paceFrom(acks []ack, start time.Duration) pace {
	var took []time.Duration
	for _, a := range acks {
		if a.at >= start && a.at < start+latencyWindow {
			took = append(took, a.took)
		}
	}
	if len(took) == 0 {
		return pace{}
	}
	slices.Sort(took)
	return pace{len(took), took[len(took)*99/100]}
}

// awaitPace returns the start of the first window after since in which a producer's p99 is within twice the usual
// one. The window must have most of the usual acknowledgements, because a blocked producer has no slow ones.
// It gives up after limit, which fails no case.
func (l *load) awaitPace(producer int, usual pace, since time.Time, limit time.Duration) (_ time.Duration, ok bool) {
	for start := time.Duration(0); start < limit; elapse(time.Second) {
		known := time.Since(since)
		acks := l.acksSince(producer, since)
		for ; start+latencyWindow <= known; start += 100 * time.Millisecond {
			p := paceFrom(acks, start)
			if 4*p.acks >= 3*usual.acks && p.p99 <= 2*usual.p99 {
				return start, true
			}
		}
	}
	return 0, false
}
