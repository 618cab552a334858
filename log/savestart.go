package log

// This file makes a log start offset durable for a caller that cannot wait for the periodic checkpoint.

import (
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/protocol"
)

// DurableLogStart returns the log start offset that a crash or a power loss would leave.
func (l *Log) DurableLogStart() protocol.Offset {
	start, d := l.LogStartOffset(), l.dir()
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, listed := d.manifest.listed[l.tp]; !listed { // a load ignores the checkpoints then
		return 0
	}
	return min(start, d.checkpoints.startOffsets.log[l.tp])
}

// SaveLogStart has the log start offset checkpointed soon, and returns at once. The housekeeper calls
// saved after a checkpoint that began later, unless the log has gone offline. A second call before
// that replaces the callback.
func (l *Log) SaveLogStart(saved func()) {
	s := l.dir().store
	s.startSaves.add(l, saved)
	s.wakeHousekeeper()
}

// startSaves has the logs that wait for a checkpoint.
type startSaves struct {
	mu        sync.Mutex
	waiting   map[*Log]func()
	notBefore time.Time
}

func (w *startSaves) add(l *Log, saved func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == nil {
		w.waiting = map[*Log]func(){}
	}
	w.waiting[l] = saved
}

// next returns when a checkpoint is due, or false if no log waits.
func (w *startSaves) next() (time.Time, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.notBefore, len(w.waiting) > 0
}

// around runs a checkpoint, and calls back the logs that it has saved. The others wait for the next.
func (w *startSaves) around(checkpoint func() map[*directory]error) map[*directory]error {
	w.mu.Lock()
	logs := w.waiting
	w.waiting = nil
	w.mu.Unlock()
	if len(logs) == 0 {
		return checkpoint()
	}
	began, ordered, unsaved := time.Now(), slices.SortedFunc(maps.Keys(logs), compareLogs), map[*Log]bool{}
	for _, l := range ordered {
		if !l.dir().manifest.has(l.tp) { // nothing else flushes a memory topic
			unsaved[l] = l.Flush() != nil
		}
		l.dir().checkpoints.dirty.Store(true)
	}
	failed := checkpoint()
	pause := max(time.Millisecond, 4*time.Since(began)) // trims get at most a fifth of the disk's time
	for _, l := range ordered {
		switch {
		case l.Err() != nil:
		case unsaved[l] || failed[l.dir()] != nil:
			w.add(l, logs[l])
			pause = max(pause, retentionWhenFull)
		default:
			logs[l]()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notBefore = time.Now().Add(pause)
	return failed
}
