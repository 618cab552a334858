package operator

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/meta/finding"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

// plan is what a seed decides before the first node starts.
type plan struct {
	seed    uint64
	nodes   int
	kinds   []topicKind // one for each topic
	forever bool        // log.retention.ms=-1 is a static setting
	steps   []step      // a subset of the table, so that its members meet often
	without []string    // the names of steps that are left out
	undo    bool        // the steps include undoSteps
}

func newPlan(seed uint64, without ...string) plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := plan{seed: seed, without: without, nodes: []int{1, 3, 3}[rng.IntN(3)], forever: rng.IntN(4) == 0}
	p.kinds = []topicKind{tiered, compacted, diskless, []topicKind{plain, tiered}[rng.IntN(2)]}
	rng.Shuffle(len(p.kinds), func(i, j int) { p.kinds[i], p.kinds[j] = p.kinds[j], p.kinds[i] })
	for _, s := range steps {
		if chosen := rng.IntN(100) < 45; (chosen || s.always) && !slices.Contains(without, s.name) {
			p.steps = append(p.steps, s)
		}
	}
	return p
}

// history is one run of a plan. Only the goroutine that plays it uses it, apart from the trace.
type history struct {
	plan
	rng   *rand.Rand
	trace *trace
	began time.Time

	site
	model
	findings []finding.Finding // of the latest health check
}

// site is the machines and the stores.
type site struct {
	network      *memnet.Network
	properties   map[string]string // of a new machine
	machines     []*machine        // of the cluster
	everyMachine []*machine        // also those of former clusters
	hosts        int
	leaving      *machine // its decommission has not finished

	stores      *vfs.Mem
	store       string // the directory that the operator means the cluster to use
	formerStore string // the one that it was copied from, until the operator deletes that
	moves       int

	disturbedAt time.Time // the latest start or stop of a node, or loss of an object
}

func newHistory(p plan, tr *trace) *history {
	h := &history{plan: p, rng: rand.New(rand.NewPCG(p.seed, 1)), trace: tr, began: time.Now()}
	h.site = site{network: memnet.New(), properties: maps.Clone(pace), stores: vfs.NewMem(), store: storesDir + "/0"}
	return h
}

// play runs a history inside a bubble. It returns nil if every invariant has held.
func play(p plan, tr *trace) *violation {
	h := newHistory(p, tr)
	return h.guard(func() {
		h.setUp()
		var last step
		for i := range 9 + h.rng.IntN(7) {
			// Each step has its own generator, so that another interleaving changes the later steps less.
			h.rng = rand.New(rand.NewPCG(p.seed, uint64(2+i)))
			last = h.nextStep(last)
			tr.count(last.name)
			last.run(h, h.someTopic())
			h.remember()
			time.Sleep(pick(h, 0, 0, time.Second, 3*time.Second))
		}
		h.rng = rand.New(rand.NewPCG(p.seed, 100))
		h.finish()
	})
}

// guard returns the violation that ends f, if any, and then ends the nodes.
func (h *history) guard(f func()) (failure *violation) {
	defer h.end()
	defer func() {
		if r := recover(); r != nil {
			var ok bool
			if failure, ok = r.(*violation); !ok {
				panic(r)
			}
			failure.report = h.report(failure)
		}
	}()
	f()
	h.trace.add("virtual seconds", int(time.Since(h.began).Seconds()))
	return nil
}

func (h *history) end() {
	h.crash(h.everyMachine...)
	time.Sleep(time.Minute) // the bubble must outlast the clients' last back-off
}

func (h *history) setUp() {
	h.properties["ottla.storage.upload.interval.ms"] = pick(h, "5000", "900000", "900000")
	h.say("# ottla.storage.upload.interval.ms=%s", h.properties["ottla.storage.upload.interval.ms"])
	if h.forever {
		h.properties[staticRetention] = "-1"
		h.say("# %s=-1", staticRetention)
	}
	for id := range int32(h.nodes) {
		h.must(h.addNode(id + 1).failure)
	}
	if !h.awaitReplicas() {
		h.fail(adviceWorks, "the new cluster does not become healthy")
	}
	for i, kind := range h.kinds {
		t := &topic{name: string(rune('a' + i)), kind: kind}
		h.must(h.create(t))
		h.produce(t)
	}
	if h.undo {
		h.setUpUndo()
	}
	h.flush()
}

func (h *history) nextStep(last step) step {
	var lots []step
	for _, s := range h.steps {
		if s.when != nil && !s.when(h) || s.when == nil && len(h.running()) == 0 {
			continue
		}
		weight := s.weight
		if slices.Contains(last.then, s.name) {
			weight *= 6
		}
		lots = append(lots, slices.Repeat([]step{s}, weight)...)
	}
	return pick(h, lots...)
}

func (h *history) someTopic() *topic {
	if h.chance(70) {
		return h.topics[0]
	}
	return pick(h, h.topics...)
}

func (h *history) chance(percent int) bool { return h.rng.IntN(100) < percent }

func pick[T any](h *history, from ...T) T { return from[h.rng.IntN(len(from))] }

// trace is the text of a history, and counts what has happened in it.
type trace struct {
	mu     sync.Mutex
	steps  []string
	logged []string // by the nodes
	counts map[string]int
	live   io.Writer // gets every line at once, and the nodes' INFO lines too; may be nil
}

func (tr *trace) append(lines *[]string, line string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	*lines = append(*lines, line)
	if tr.live != nil {
		fmt.Fprintln(tr.live, line)
	}
}

func (tr *trace) count(event string) { tr.add(event, 1) }

func (tr *trace) add(event string, n int) { tr.counts[event] += n }

// nodeLog adds the lines of a process to the trace, until it is killed.
type nodeLog struct {
	trace   *trace
	process *process
}

func (l nodeLog) Write(line []byte) (int, error) {
	if l.process == nil || !l.process.killed.Load() {
		l.trace.append(&l.trace.logged, strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (tr *trace) String() string {
	const logLines = 15
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return fmt.Sprintf("steps:\n%s\nthe nodes' last warnings:\n%s", strings.Join(tr.steps, "\n"),
		strings.Join(tr.logged[max(0, len(tr.logged)-logLines):], "\n"))
}

// say adds what the operator does to the trace.
func (h *history) say(format string, args ...any) {
	h.trace.append(&h.trace.steps, fmt.Sprintf("%6.1fs ", time.Since(h.began).Seconds())+fmt.Sprintf(format, args...))
}

// note adds an outcome to the trace.
func (h *history) note(format string, args ...any) { h.say("    -> "+format, args...) }

// logger returns that of a node's process, or that of a command if p is nil.
func (h *history) logger(node int32, p *process) *slog.Logger {
	o := &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			a.Value = slog.DurationValue(time.Since(h.began))
		}
		return a
	}}
	if h.trace.live != nil {
		o.Level = slog.LevelInfo
	}
	return slog.New(slog.NewTextHandler(nodeLog{h.trace, p}, o)).With("on", node)
}

// violation ends a history, as a panic that play recovers.
type violation struct {
	invariant invariant
	detail    string
	report    string
}

func (h *history) fail(i invariant, format string, args ...any) {
	panic(&violation{invariant: i, detail: fmt.Sprintf(format, args...)})
}

func (h *history) must(err error) {
	if err != nil {
		h.fail(rigWorks, "%v", err)
	}
}

// eventually fails the history unless f succeeds within a time.
func (h *history) eventually(i invariant, within time.Duration, f func() error) {
	deadline := time.Now().Add(within)
	for pause := 500 * time.Millisecond; ; pause = min(2*pause, patience) {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			h.fail(i, "after %s: %v", within, err)
		}
		time.Sleep(pause)
	}
}

func (h *history) report(v *violation) string {
	h.health()
	return fmt.Sprintf("seed %d: %s: %s\n%s\nhealth:\n%s\nrepeat it with: make operator SEED=%[1]d",
		h.seed, v.invariant, v.detail, h.trace, describeFindings(h.findings))
}

func describeFindings(findings []finding.Finding) string {
	var lines []string
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("[%s] %s", f.Kind, f.Message))
	}
	if finding.Problems(findings) == 0 {
		lines = append(lines, "all is well")
	}
	return strings.Join(lines, "\n")
}
