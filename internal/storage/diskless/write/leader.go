package write

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest/produce"
	"ottla/internal/storage/sabotage"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/config"
)

// commitTimeout is a producer's default request timeout.
const commitTimeout = 30 * time.Second

// Partition is a partition that this broker leads; see replica.Partition.
type Partition interface {
	StartVerification(*batch.Header) (log.Guard, error)
	Append(records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error
	KnowsProducer(protocol.ProducerID) bool
	Offsets() log.Offsets
	Waiters() *purgatory.List
}

// Enlistment asks whether partitions belong to a transaction, or adds them (KIP-890).
type Enlistment struct {
	TransactionalID string
	ProducerID      protocol.ProducerID
	ProducerEpoch   protocol.ProducerEpoch
	Partitions      []protocol.TopicPartition
	Add             bool
}

// leading is the leader's side of all runs.
type leading struct {
	senders   map[uint64]*sender  // by process
	purgatory purgatory.Purgatory // has no deadlines, because Step keeps them
	commits   []*commit           // appended, and perhaps answered since the last check
	ended     []*commit           // to be answered
}

// sender is a process that sends runs. Its mutex is held while they are appended.
type sender struct {
	mu          sync.Mutex
	lastMessage uint64
}

// commit is a run on its leader.
type commit struct {
	run
	w       *Writer
	from    protocol.BrokerID
	name    protocol.TopicPartition
	part    Partition
	options log.AppendOptions

	results []produce.Result
	waiter  purgatory.Waiter
	awaited []int // for each condition of waiter, the index of its result
	deposed bool  // the offsets that waiter has may be those of other records

	deadline time.Time
	answered bool
}

var errOvertaken = errors.New("a later message has arrived first")

// lead appends the runs of a message, or asks their coordinators first.
func (w *Writer) lead(m message) error {
	s := w.senderOf(m.process)
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.number <= s.lastMessage { // its sender has given it up
		return errOvertaken
	}
	s.lastMessage = m.number

	img, verify := w.o.Image(), w.o.Settings().Bool("transaction.partition.verification.enable")
	var transactions []transaction
	unverified := map[transaction][]*commit{}
	for _, r := range m.runs {
		c := &commit{run: r, w: w, from: m.from}
		c.options = log.AppendOptions{
			Origin: log.Pointer, Unverified: !verify, TransactionV2: r.transaction.addsPartition,
		}
		if err := c.begin(img); err != nil || c.options.Guard == 0 {
			c.append(err)
			continue
		}
		if unverified[r.transaction] == nil {
			transactions = append(transactions, r.transaction)
		}
		unverified[r.transaction] = append(unverified[r.transaction], c)
	}
	for _, t := range transactions {
		w.enlist(t, unverified[t])
	}
	return nil
}

func (w *Writer) senderOf(process uint64) *sender {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.leading.senders[process] == nil {
		w.leading.senders[process] = &sender{}
	}
	return w.leading.senders[process]
}

// begin finds the partition, and sets the Guard if the coordinator must be asked.
func (c *commit) begin(img *image.Image) (err error) {
	topic := img.TopicByID(c.partition.ID)
	if topic == nil {
		return kerr.UnknownTopicOrPartition
	}
	c.name = protocol.TopicPartition{Topic: topic.Name, Partition: c.partition.Partition}
	if c.part, err = c.w.o.Leader(topic.ID, c.name.Partition); err != nil {
		return err
	}
	if !c.transaction.open || c.options.Unverified && !c.transaction.addsPartition {
		return nil
	}
	first, err := c.check(&c.batches[0], img)
	if err == nil {
		c.options.Guard, err = c.part.StartVerification(&first)
	}
	return err
}

func (c *commit) check(b *runBatch, img *image.Image) (h batch.Header, err error) {
	if err := batch.ParseHeader(b.pointer[:], &h); err != nil {
		return h, err
	}
	return h, img.CheckProducerID(c.partition.ID, h.ProducerID)
}

func (w *Writer) enlist(t transaction, commits []*commit) {
	e := Enlistment{TransactionalID: t.id, ProducerID: t.producer, ProducerEpoch: t.epoch, Add: t.addsPartition}
	for _, c := range commits {
		e.Partitions = append(e.Partitions, c.name)
		c.countAttempts(1)
	}
	w.o.Enlist(e, func(errs []error) {
		job := func() { // the coordinator's goroutine must not wait for the disk
			for i, c := range commits {
				c.append(errs[i])
				c.countAttempts(-1)
			}
		}
		w.record(func() { w.jobs = append(w.jobs, job) })
	})
}

// countAttempts lets Holds see a run that waits for its coordinator, since its sender may give it up meanwhile.
func (c *commit) countAttempts(sign int64) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	var h batch.Header
	for i := range c.batches {
		if batch.ParseHeader(c.batches[i].pointer[:], &h) == nil { // append refuses the others
			addTo(c.w.admission.attempts, attempt{c.partition, h.Identity()}, sign)
		}
	}
}

// append appends the pointers unless there is a refusal, and begins to wait for their commit. A batch that will be
// retried fails the later ones of its producer id.
func (c *commit) append(refusal error) {
	c.w.leading.purgatory.Start(&c.waiter, c, time.Time{})
	if refusal == nil && !c.stillLeads() {
		refusal = kerr.NotLeaderForPartition
	}
	c.results = make([]produce.Result, len(c.batches))
	var info log.AppendInfo
	img, failed := c.w.o.Image(), map[protocol.ProducerID]error{}
	checksSchemas := config.ChecksSchemas(img.Config(config.Topic, c.name.Topic))
	for i := range c.batches {
		h, err := c.check(&c.batches[i], img)
		// In a later leader epoch, another broker's schema check may have refused a retry of the batch for good.
		c.options.SameEpoch = checksSchemas && h.HasProducer()
		if err := cmp.Or(refusal, failed[h.ProducerID], err); err != nil {
			c.results[i] = produce.Failed(err)
		} else if c.results[i] = c.appendBatch(i, &h, &info); retriable(c.results[i].Err) {
			failed[h.ProducerID] = c.results[i].Err
		}
	}
	c.deposed = len(c.awaited) > 0 && !c.stillLeads()
	c.waiter.Arm(0)
	c.w.record(func() { c.w.leading.commits = append(c.w.leading.commits, c) })
}

// stillLeads reports whether no other broker has led since the run was sent. One that has may have appended the
// lane's later runs.
func (c *commit) stillLeads() bool {
	since := c.part.Offsets().FirstEpoch
	return since != protocol.NoLeaderEpoch && since <= c.leaderEpoch
}

func (c *commit) appendBatch(i int, h *batch.Header, info *log.AppendInfo) produce.Result {
	b, acks := &c.batches[i], int16(-1)
	if b.unacknowledged {
		acks = 0
	} else if h.HasProducer() && h.BaseSequence > 0 && !b.oldest && !c.part.KnowsProducer(h.ProducerID) {
		return produce.Failed(produce.ErrEarlierBatch) // see retries
	}
	if err := c.part.Append(b.pointer[:], acks, c.options, info); err != nil {
		failed := produce.Failed(err)
		failed.LogStart = c.part.Offsets().LogStart
		return failed
	}
	if !b.unacknowledged {
		c.waiter.Offset(c.part.Waiters(), info.NextOffset)
		c.awaited = append(c.awaited, i)
	}
	return produce.Result{BaseOffset: info.BaseOffset, LogAppendTime: info.LogAppendTime, LogStart: info.LogStartOffset}
}

// Wake implements purgatory.Waker.
func (c *commit) Wake() {
	c.w.record(func() { c.w.leading.ended = append(c.w.leading.ended, c) })
}

func (w *Writer) checkCommits(now time.Time) {
	l := &w.leading
	l.commits = slices.DeleteFunc(l.commits, func(c *commit) bool { return c.answered })
	for _, c := range l.commits {
		if c.deadline.IsZero() {
			c.deadline = now.Add(commitTimeout)
		} else if !now.Before(c.deadline) {
			l.ended = append(l.ended, c)
		}
	}
}

func (w *Writer) answerCommits(now time.Time) {
	for _, c := range w.leading.ended {
		if !c.answered {
			c.answered = true
			to := w.linkTo(c.from)
			to.reports = append(to.reports, report{run: c.id, results: c.outcome(), expires: now.Add(runTimeout)})
		}
	}
	w.leading.ended = nil
}

// outcome ends the wait, and returns the results.
func (c *commit) outcome() []produce.Result {
	c.waiter.Finish()
	for condition, i := range c.awaited {
		switch outcome := c.waiter.Outcome(condition); {
		case sabotage.On(sabotage.WriteAcksUncommitted):
		case outcome == purgatory.Failed || c.deposed:
			c.results[i].Err = kerr.NotLeaderForPartition
		case outcome != purgatory.Reached:
			c.results[i].Err = kerr.RequestTimedOut
		}
	}
	return c.results
}
