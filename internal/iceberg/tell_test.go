package iceberg

import (
	"context"
	"testing"
	"testing/synctest"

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
