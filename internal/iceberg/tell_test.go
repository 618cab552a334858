package iceberg

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/iceberg/external"
	"ottla/internal/iceberg/table"
)

type misplacingCatalog struct{ brokenCatalog }

func (misplacingCatalog) Publish(context.Context, string, string, *table.Metadata) error {
	return external.ErrMisplaced
}

func TestAMisplacedCopyIsANoticeAndNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		w.external = misplacingCatalog{}
		w.restart(0)
		w.settle()
		if tables, _ := w.service(0).Status("t"); tables[0].Misplaced == "" || tables[0].Catalog.Error != "" {
			t.Errorf("the status is %+v", tables)
		}
	})
}

type unprotectedCatalog struct {
	brokenCatalog
	hasCopy atomic.Bool
}

func (c *unprotectedCatalog) Publish(context.Context, string, string, *table.Metadata) error {
	c.hasCopy.Store(true)
	return external.ErrUnprotected
}

func TestADropOrPurgeOfAnIdleTablesCopyIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, catalog := newWorld(t, 0), new(unprotectedCatalog)
		w.external = catalog
		w.restart(0)
		w.settle()
		if tables, _ := w.service(0).Status("t"); tables[0].Unprotected == "" || tables[0].Catalog.Error != "" {
			t.Errorf("the status is %+v", tables)
		}
		catalog.hasCopy.Store(false)
		if _, err := w.service(0).Flush(t.Context(), "t"); err != nil || !catalog.hasCopy.Swap(false) {
			t.Errorf("a flush has not restored the copy: %v", err)
		}
		time.Sleep(recheckInterval + time.Second)
		if !catalog.hasCopy.Swap(false) {
			t.Error("the copy stays dropped")
		}
		w.check(w.memory.Delete(t.Context(), w.memory.Keys("")))
		time.Sleep(recheckInterval + time.Second)
		if tables, _ := w.service(0).Status("t"); !tables[0].Commit.Damaged || catalog.hasCopy.Load() {
			t.Errorf("after a purge, the status is %+v", tables)
		}
	})
}
