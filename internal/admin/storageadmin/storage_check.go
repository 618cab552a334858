package storageadmin

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// StorageCheck is the result of CheckStorage, and the JSON output of `ottla storage check`.
type StorageCheck struct {
	Brokers  []CheckedBroker `json:"brokers"`
	Warnings []string        `json:"warnings,omitempty"`
	Problems []string        `json:"problems"` // one for each cause; empty if the cluster can use the store
}

// CheckedBroker says which steps of the check a broker has passed.
type CheckedBroker struct {
	Node    int32   `json:"node"`
	URL     string  `json:"url"` // empty if the broker did not answer
	Wrote   bool    `json:"wrote"`
	Read    []int32 `json:"read"` // the brokers whose probes it has read
	Deleted bool    `json:"deleted"`
}

// CheckStorage has every broker write a probe, read those of all brokers, and delete its own. If all
// succeed, the cluster adopts the store, which fails if another cluster owns it. Then it verifies the journal.
func CheckStorage(ctx context.Context, cl *kgo.Client) (*StorageCheck, error) {
	var t storageLayout
	if err := t.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	c := storageChecker{cl: cl, probe: rand.Text(), brokers: map[int32]*CheckedBroker{}}
	result := &StorageCheck{}
	for _, id := range slices.Sorted(slices.Values(slices.Concat(t.live, t.down))) {
		result.Brokers = append(result.Brokers, CheckedBroker{Node: id, Read: []int32{}})
	}
	for i := range result.Brokers {
		c.brokers[result.Brokers[i].Node] = &result.Brokers[i]
	}
	for _, id := range t.down {
		c.failed.Add(`down, and not checked; "ottla cluster health" shows what to do`, id)
	}
	answering := c.step(ctx, t.live, status.Describe, "not checked", func(b *CheckedBroker, r status.Response) {
		if r.Broker == nil {
			return
		}
		b.URL = r.Broker.URL
		if warning := r.Broker.DeletionWarning; warning != "" {
			result.Warnings = []string{warning}
		}
	})
	writers := c.step(ctx, answering, status.WriteProbe, "cannot write",
		func(b *CheckedBroker, _ status.Response) { b.Wrote = true })
	c.step(ctx, writers, status.ReadProbes, "cannot read", func(b *CheckedBroker, r status.Response) {
		b.Read = append(b.Read, r.Probes...)
	})
	c.compareProbes(writers)
	c.step(ctx, writers, status.DeleteProbes, "cannot delete",
		func(b *CheckedBroker, _ status.Response) { b.Deleted = true })
	// One after the other: each confirms that it may write, and the first may have to record the store.
	for _, id := range writers {
		if len(c.failed.Order) == 0 {
			c.step(ctx, []int32{id}, status.Adopt, "cannot use the store", func(*CheckedBroker, status.Response) {})
		}
	}
	if c.denied != nil {
		return nil, c.denied
	}
	result.Problems = c.failed.Lines(admin.NodeList)
	if len(result.Problems) == 0 {
		warnings, problems := verifyJournal(ctx, cl, writers, false)
		result.Warnings, result.Problems = append(result.Warnings, warnings...), append(result.Problems, problems...)
	}
	return result, ctx.Err()
}

type storageChecker struct {
	cl      *kgo.Client
	probe   string
	brokers map[int32]*CheckedBroker
	failed  admin.Causes[int32]
	denied  error
}

// step runs an operation on some brokers, and returns those on which it has succeeded.
func (c *storageChecker) step(ctx context.Context, ids []int32, op status.Op, failure string,
	record func(*CheckedBroker, status.Response)) (passed []int32) {
	answers := AskBrokers(ctx, c.cl, ids, status.Request{Op: op, Probe: c.probe})
	if err := denial("test the object store", answers); err != nil {
		c.denied = admin.Needs(err, "alter", "cluster") // also if this step only describes
	}
	for _, a := range answers {
		if a.err != nil {
			c.failed.Add(failure+": "+health.WithoutObjectKeys(a.err.Error()), a.node)
			continue
		}
		record(c.brokers[a.node], a.Response)
		passed = append(passed, a.node)
	}
	return passed
}

// compareProbes reports the readers that miss a probe. Brokers with different stores miss each other's,
// which is one cause.
func (c *storageChecker) compareProbes(writers []int32) {
	var partial []int32
	var stores admin.Causes[int32]
	for _, id := range writers {
		b := c.brokers[id]
		if len(b.Read) == 0 && c.hasFailed(id) {
			continue
		}
		if slices.ContainsFunc(writers, func(w int32) bool { return !slices.Contains(b.Read, w) }) {
			partial = append(partial, id)
		}
		stores.Add(b.URL, id)
	}
	cause := "cannot find what was just written, although all have the same URL; a directory must be on a " +
		"file system that they share, and ottla.storage.endpoint must be the same"
	if len(stores.Order) > 1 {
		cause = "do not see the same store; start every broker with the same --storage URL"
		for _, url := range stores.Order {
			cause += fmt.Sprintf("; %s on %s", url, admin.NodeList(stores.Affected[url]))
		}
	}
	for _, id := range partial {
		c.failed.Add(cause, id)
	}
}

func (c *storageChecker) hasFailed(id int32) bool {
	return slices.ContainsFunc(c.failed.Order, func(cause string) bool {
		return slices.Contains(c.failed.Affected[cause], id)
	})
}

// wrongStores names the brokers whose stores are not the cluster's, once for each cause.
func wrongStores(described []storageAnswer) []string {
	var wrong admin.Causes[int32]
	for _, a := range described {
		if a.Broker != nil && strings.Contains(a.Broker.Store.Error, status.WrongStore) {
			wrong.Add(a.Broker.Store.Error, a.node)
		}
	}
	return wrong.Lines(admin.NodeList)
}
