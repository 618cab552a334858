package export

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/iceberg/columns"
	"ottla/internal/registry/api"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// backlog has ten batches a second, whose values have a schema id.
type backlog struct {
	Log
	batchRecords int
}

func (backlog) Mirrored() bool { return false }

func (backlog) Offsets() (log.Offsets, error) { return log.Offsets{LastStable: 1e9, LogEnd: 1e9}, nil }

func (l backlog) Scan(_ context.Context, from, _ protocol.Offset, visit func(batch.Header, []byte, bool) bool) error {
	b := batch.NewBuilder()
	for range l.batchRecords {
		b.Add(0, nil, []byte{0, 0, 0, 0, 1, 0})
	}
	var h batch.Header
	for b.BaseOffset = from; ; b.BaseOffset = h.NextOffset() {
		time.Sleep(100 * time.Millisecond)
		whole := b.Build(nil)
		if err := batch.ParseHeader(whole, &h); err != nil || !visit(h, whole, true) {
			return err
		}
	}
}

// exportAll returns how long one slot takes to answer some tables, while the registry is silent.
func exportAll(t *testing.T, tables int, mode string, l Log, b bucket.Bucket, fileBytes int64) time.Duration {
	silent := func(ctx context.Context, _ api.Request) (api.Response, error) {
		<-ctx.Done()
		return api.Response{}, ctx.Err()
	}
	e := New(Options{
		Leader: func(protocol.TopicID, int32) (Log, error) { return l, nil }, Bucket: b, Owner: prefix.Fixed(1),
		Schemas: columns.NewSchemas(FailFast(silent), 1<<20, false), Jobs: 1, FileBytes: fileBytes,
	})
	r := Request{Topic: "t", Rules: columns.Rules{Mode: mode}, Partitions: []Partition{{}}}
	r.Schema, _ = columns.ForMode(typed.Type{}, mode)
	r.Main.Directory = "t"
	began := time.Now()
	var all sync.WaitGroup
	for range tables {
		all.Go(func() {
			resp, err := e.Export(t.Context(), r)
			if err != nil || len(resp.Main) > 0 != (mode == config.TableKeyValue) || len(resp.Side) > 0 {
				t.Errorf("the response is %+v, %v", resp, err)
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

func TestNeitherBacklogsNorASilentRegistryStarveATable(t *testing.T) {
	for _, mode := range []string{config.TableKeyValue, config.TableSchema} {
		synctest.Test(t, func(t *testing.T) {
			if took := exportAll(t, 100, mode, backlog{batchRecords: 1}, buckettest.NewMemory(), 1<<20); took > 2*time.Minute {
				t.Errorf("mode %s: the last table has waited %v", mode, took)
			}
		})
	}
}

func TestAJobStopsWithinAHugeBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := buckettest.NewMemory()
		slow.Before(func(context.Context, buckettest.Call) error {
			time.Sleep(time.Second)
			return nil
		})
		if took := exportAll(t, 1, config.TableKeyValue, backlog{batchRecords: 100}, slow, 1); took > 2*jobTime {
			t.Errorf("the job has taken %v", took)
		}
	})
}
