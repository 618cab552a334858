package iceberg

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"ottla/internal/storage/status"
)

// describe returns the table's status for a user who may read it.
func (w *world) describe() status.Table { return w.service(0).committersOf("t")[0].describe(true) }

func TestTheStatusHasTextFromRecordsOnlyForReaders(t *testing.T) {
	inWorld(t, 0, upsertBySchema, func(w *world) {
		for i, field := range []string{`"string"}]},"payload":{"secret_field":"x"}}`, `"int64"}]},"payload":{}}`} {
			w.put(0, 0, fmt.Sprintf(`{"secret_key%d":1}`, i),
				`{"schema":{"type":"struct","fields":[{"field":"secret_field","type":`+field)
		}
		w.flush()
		w.service(0).committersOf("t")[0].faults.catalog.record(w.Context(), errors.New("bad column 'secret_field'"))

		full := w.describe()
		for _, text := range []string{fmt.Sprint(full.Conflicts), full.KeysChanged, full.Catalog.Error} {
			if !strings.Contains(text, "secret") {
				t.Errorf("a reader gets only %q", text)
			}
		}
		tables, _ := w.service(0).Status("t")
		got := tables[0]
		if strings.Contains(fmt.Sprint(got), "secret") || len(got.Conflicts) != 1 || got.KeysChanged == "" {
			t.Errorf("without Read, the status is %+v", got)
		}
	})
}
