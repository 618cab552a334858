//go:build mirror

package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
)

// The workload is the same in each library. Idempotent producer P sends its record N with the key "P-(N%10)"
// and the value "P N", and fails at any error. A consumer commits automatically, and when it stops. Both print
// "PARTITION OFFSET VALUE" for each record, a producer once the record is acknowledged.

// maxInFlight limits a producer's unacknowledged records, so that one stuck partition stops its progress.
const maxInFlight = 30

// library runs testdata's program for one client library.
type library func(args ...string) work

// java compiles a program.
func (s *source) java(file string) library {
	classes, class := s.t.TempDir(), strings.TrimSuffix(filepath.Base(file), ".java")
	need(s.t, s.libs.Compile(patient(s.t), classes, file))
	return func(args ...string) work { return program(s.libs.Program(s.t.Context(), classes, class, args...)) }
}

func librdkafka(t *testing.T) library {
	python, err := kafka.Python(t.Context())
	need(t, err)
	return func(args ...string) work {
		return program(exec.CommandContext(t.Context(), python, append([]string{"testdata/moving.py"}, args...)...))
	}
}

// application is a client that can move between clusters.
type application struct {
	*job
	on func(e endpoint, stepsDone int) work
}

func (e endpoint) startApplication(name string, on func(endpoint, int) work) application {
	return application{startJob(e.t, name, on(e, 0)), on}
}

// moveTo stops the application, and starts it on another cluster at once.
func (a application) moveTo(e endpoint) {
	a.t.Helper()
	a.stop()
	a.resumeOn(e)
}

func (a application) resumeOn(e endpoint) {
	a.t.Helper()
	a.resume(a.on(e, len(a.lines())))
	a.awaitProgress()
}

func awaitProgress(applications ...application) {
	for _, a := range applications {
		a.t.Helper()
		a.awaitProgress()
	}
}

// stopAll returns all that the applications have printed.
func stopAll(applications ...application) (lines []string) {
	for _, a := range applications {
		a.t.Helper()
		a.stop()
		lines = append(lines, a.lines()...)
	}
	return lines
}

func (l library) producer(e endpoint, topic string, id int) application {
	return e.startApplication(fmt.Sprint("producer ", id), func(e endpoint, first int) work {
		return l("produce", e.brokers(), topic, fmt.Sprint(id), fmt.Sprint(first), fmt.Sprint(maxInFlight))
	})
}

func (l library) consumer(e endpoint, topic, group, protocol string) application {
	return e.startApplication(group, func(e endpoint, _ int) work {
		return l("consume", e.brokers(), topic, group, protocol)
	})
}

// padding makes a batch worth compressing.
var padding = []kgo.RecordHeader{{Key: "padding", Value: make([]byte, 300)}}

func franzProducer(e endpoint, topic string, id int, opts ...kgo.Opt) application {
	opts = append(opts, kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(maxInFlight),
		kgo.StopProducerOnDataLossDetected())
	return e.startApplication(fmt.Sprint("producer ", id), func(e endpoint, first int) work {
		return produce(e.newClient(opts...), first, func(n int) *kgo.Record {
			key, value := fmt.Append(nil, id, "-", n%10), fmt.Append(nil, id, n)
			return &kgo.Record{Key: key, Value: value, Headers: padding}
		})
	})
}

func produce(cl *kgo.Client, first int, record func(n int) *kgo.Record) work {
	return func(ctx context.Context, stop <-chan struct{}, print func(string)) error {
		defer cl.Close()
		ctx, fail := context.WithCancelCause(ctx)
		defer fail(nil)
		for n := first; pace(ctx, stop); n++ {
			cl.Produce(ctx, record(n), func(r *kgo.Record, err error) {
				if err != nil {
					fail(err)
					return
				}
				print(fmt.Sprintf("%d %d %s", r.Partition, r.Offset, r.Value))
			})
		}
		return errors.Join(cl.Flush(ctx), context.Cause(ctx))
	}
}

// aborted is the value of the records of a transaction that is not to commit.
const aborted = "aborted"

// transactionalProducer aborts every third transaction, and prints the values that it has committed. After an
// error it starts over with a new client. It leaves no transaction open.
func transactionalProducer(e endpoint, topic string) application {
	return e.startApplication("transactional producer", func(e endpoint, _ int) work {
		opts := e.options(kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic))
		return func(ctx context.Context, stop <-chan struct{}, print func(string)) error {
			for {
				err := transact(ctx, stop, print, opts)
				if err == nil || !pace(ctx, nil) {
					return err
				}
				e.t.Logf("the transactional producer starts over: %v", err)
			}
		}
	})
}

func transact(ctx context.Context, stop <-chan struct{}, print func(string), opts []kgo.Opt) error {
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for n := 0; n == 0 || pace(ctx, stop); n++ {
		commit := n%3 != 1
		var records []*kgo.Record
		var committed []string
		for i := range 5 {
			value := aborted
			if commit {
				value = rand.Text()
				committed = append(committed, value)
			}
			records = append(records, kgo.KeyStringRecord(fmt.Sprint(n+i), value))
		}
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return err
		}
		for _, value := range committed {
			print(value)
		}
	}
	return nil
}
