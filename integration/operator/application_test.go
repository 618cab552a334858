package operator

// This file has the clients that run through a whole live history, and what they have been told.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/base/retry"
)

// deliveryTimeout is how long a producer waits for a response before the application replaces it.
const deliveryTimeout = 20 * time.Second

const keysPerProducer = 6

type fate int

const (
	uncommitted fate = iota // its transaction is open, or was not to be committed
	inDoubt                 // it is under way, or its produce or its commit has failed
	acknowledged
)

// order is a record of the application. The orders of one key are sent one after the other.
type order struct {
	number          int // its value, and its index in the ledger
	key             string
	fate            fate
	sentAt, ackedAt time.Time
	consumed, read  bool   // by the group, and by the raw reader
	excuse          string // why the topic may lack it
}

func (o order) owed() bool { return o.fate == acknowledged && o.excuse == "" }

// application is an idempotent producer, a transactional one, a read_committed group, a rawProducer and a rawReader,
// all of ordersTopic.
type application struct {
	h       *history // only for the trace, the plan and the network
	options []kgo.Opt
	running sync.WaitGroup
	cancel  context.CancelFunc

	mu        sync.Mutex // guards the rest
	ledger    []order
	busyUntil time.Time  // the consumer does not poll before that
	deafUntil time.Time  // the raw producer gets no response before that
	violation *violation // the first that a client has seen
}

// protocols says how the clients find their topic and their partitions.
type protocols struct {
	// byName keeps them from learning topic ids. They then follow a name to another topic without noticing, as most
	// clients do. Otherwise they fail with UNKNOWN_TOPIC_ID, and the application replaces them.
	byName  bool
	kip848  bool
	forgets bool // see rawProducer
}

func startApplication(h *history, p protocols) *application {
	seeds := h.seeds()
	a := &application{h: h, options: append(seeds.Options, kgo.SeedBrokers(seeds.Addresses...), kgo.WithLogger(brake{}))}
	a.options = append(a.options, kgo.Dialer(dialWithBrake(h.network.Dial)))
	if p.byName {
		a.options = append(a.options, kgo.MaxVersions(kversion.V2_7_0()))
	}
	var ctx context.Context
	ctx, a.cancel = context.WithCancel(context.Background())

	producing := []kgo.Opt{kgo.DefaultProduceTopic(ordersTopic), kgo.AllowAutoTopicCreation()}
	a.keepRunning(ctx, "producer", producing, a.produce)
	transacting := append(producing, kgo.TransactionalID("checkout"), kgo.TransactionTimeout(deliveryTimeout))
	a.keepRunning(ctx, "transactional producer", transacting, a.transact)
	consuming := []kgo.Opt{
		kgo.ConsumeTopics(ordersTopic), kgo.ConsumerGroup(groupName), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.SessionTimeout(10 * time.Second),
	}
	if p.kip848 {
		consuming = append(consuming, kgo.ServerSideBalancer())
	}
	a.keepRunning(ctx, "consumer", consuming, a.consume)

	byName := []kgo.Opt{kgo.MaxVersions(kversion.V2_7_0())}
	producer := &rawProducer{metadataCache: newMetadataCache(a), forgets: p.forgets}
	a.keepRunning(ctx, "raw producer", byName, producer.round)
	a.keepRunning(ctx, "raw reader", byName, (&rawReader{metadataCache: newMetadataCache(a)}).round)
	return a
}

func (a *application) stop() {
	a.cancel()
	a.running.Wait()
}

// keepRunning repeats round, and replaces the client after each error.
func (a *application) keepRunning(
	ctx context.Context, name string, opts []kgo.Opt, round func(context.Context, *kgo.Client, *rand.Rand) error,
) {
	rng := rand.New(rand.NewPCG(a.h.seed, a.h.rng.Uint64()))
	a.running.Go(func() {
		for ctx.Err() == nil {
			cl, err := kgo.NewClient(slices.Concat(a.options, opts)...)
			if err != nil {
				panic(err) // the options are constant
			}
			for err == nil && retry.Sleep(ctx, time.Duration(rng.IntN(600))*time.Millisecond) {
				err = round(ctx, cl, rng)
			}
			if ctx.Err() == nil {
				a.h.say("# the application replaces its %s: %v", name, err)
			}
			cl.Close()
		}
	})
}

// orders returns a copy of the ledger.
func (a *application) orders() []order {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.ledger)
}

func (a *application) change(numbers []int, f func(*order)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range numbers {
		f(&a.ledger[n])
	}
}

func (a *application) newOrder(key string, as fate) order {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := order{number: len(a.ledger), key: key, fate: as, sentAt: time.Now()}
	a.ledger = append(a.ledger, o)
	return o
}

// fail is history.fail for the clients' goroutines. The history ends at its next check.
func (a *application) fail(i invariant, format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.violation == nil {
		a.violation = &violation{invariant: i, detail: fmt.Sprintf(format, args...)}
		a.h.say("# %s", a.violation.detail)
	}
}

func (a *application) check() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.violation != nil {
		panic(a.violation)
	}
}

func acknowledge(o *order) { o.fate, o.ackedAt = acknowledged, time.Now() }

// send writes a few orders, and returns those that the brokers have taken.
func (a *application) send(ctx context.Context, cl *kgo.Client, rng *rand.Rand, as fate) (taken []int, _ error) {
	// An idempotent producer ignores the context of a batch that it has sent.
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cl.Close)()
	// Otherwise the partitions would wait for the id at a mutex, which stops the bubble's clock.
	if _, _, err := cl.ProducerID(ctx); err != nil {
		return nil, err
	}

	var records []*kgo.Record
	numbers := map[*kgo.Record]int{}
	for range 1 + rng.IntN(4) {
		o := a.newOrder(fmt.Sprint(as, "-", rng.IntN(keysPerProducer)), as) // so the producers share no key
		r := kgo.KeyStringRecord(o.key, fmt.Sprint(o.number))
		records, numbers[r] = append(records, r), o.number
	}

	results := cl.ProduceSync(ctx, records...)
	for _, result := range results {
		if result.Err == nil {
			taken = append(taken, numbers[result.Record])
		}
	}
	return taken, cmp.Or(results.FirstErr(), ctx.Err())
}

func (a *application) produce(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	taken, err := a.send(ctx, cl, rng, inDoubt)
	a.change(taken, acknowledge)
	return err
}

// transact leaves a transaction that has failed to the next client, which aborts it.
func (a *application) transact(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, 2*deliveryTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cl.Close)()
	// A client that has not met a broker yet would begin a transaction of version 1, which writes by name.
	if err := cl.Ping(ctx); err != nil {
		return err
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	var all []int
	for range 1 + rng.IntN(2) {
		taken, err := a.send(ctx, cl, rng, uncommitted)
		if err != nil {
			return err
		}
		all = append(all, taken...)
		retry.Sleep(ctx, time.Duration(rng.IntN(800))*time.Millisecond)
	}
	if rng.IntN(3) == 0 {
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}
	a.change(all, func(o *order) { o.fate = inDoubt })
	err := cl.EndTransaction(ctx, kgo.TryCommit)
	if err == nil {
		a.change(all, acknowledge)
	}
	return err
}

// fallBehind keeps the consumer from polling for a while.
func (a *application) fallBehind(d time.Duration) {
	a.h.say("# the consumer is busy for %s", d)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busyUntil = time.Now().Add(d)
}

// loseResponses has the raw producer retry batches that are stored, for a while.
func (a *application) loseResponses(d time.Duration) {
	a.h.say("# the raw producer gets no response for %s", d)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deafUntil = time.Now().Add(d)
}

func (a *application) deafFor() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Until(a.deafUntil)
}

// consume leaves all other errors to the client, which retries or rejoins.
func (a *application) consume(ctx context.Context, cl *kgo.Client, _ *rand.Rand) (err error) {
	a.mu.Lock()
	busy := time.Until(a.busyUntil)
	a.mu.Unlock()
	retry.Sleep(ctx, busy)
	fetches := cl.PollFetches(ctx)
	defer cl.AllowRebalance()
	for r := range fetches.RecordsAll() {
		a.change([]int{orderNumber(r)}, func(o *order) { o.consumed = true })
	}
	fetches.EachError(func(_ string, _ int32, fetchErr error) {
		if errors.Is(fetchErr, kerr.UnknownTopicID) {
			err = fetchErr
		}
	})
	if err == nil && fetches.NumRecords() > 0 {
		a.commit(ctx, cl, fetches[0].Topics[0].TopicID)
	}
	return err
}

// commit sends its own request, because the client's commit waits for a mutex during a join, which stops the bubble's
// clock. The next commit makes up for one that fails.
func (a *application) commit(ctx context.Context, cl *kgo.Client, id [16]byte) {
	asked := kmsg.OffsetCommitRequestTopic{Topic: ordersTopic, TopicID: id}
	for n, at := range cl.UncommittedOffsets()[ordersTopic] {
		asked.Partitions = append(asked.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: n, Offset: at.Offset, LeaderEpoch: at.Epoch})
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = groupName, []kmsg.OffsetCommitRequestTopic{asked}
	req.MemberID, req.Generation = cl.GroupMetadata()
	resp, err := req.RequestWith(ctx, cl)
	if err == nil && len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	}
	if err != nil && ctx.Err() == nil {
		a.h.say("# the consumer cannot commit: %v", err)
	}
}
