package tier

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/catalog"
	"ottla/log"
)

func TestObjectsThatTheCatalogHasForgottenAreReportedAndNeverSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		config log.Config
		all    bool // the catalog loses the whole entry
	}{
		"the last objects":            {tieredConfig(), false},
		"the entry":                   {tieredConfig(), true},
		"compacted, the last objects": {compactedConfig(), false},
		"compacted, the entry":        {compactedConfig(), true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, Settings{CompactionOff: true}, func(w *world) {
				c.config.SegmentBytes = 500
				b := w.broker(0, c.config).lead(0, false)
				upload := func(n int) {
					for i := range n {
						b.put(fmt.Sprintf("%d=%100d", i, i))
					}
					w.flush()
				}
				upload(10)
				kept := b.entry()
				if c.all {
					kept = catalog.Entry{}
				}
				upload(20)
				b.dropLocal()
				local := b.log.LocalStartOffset()
				w.catalog.mu.Lock()
				w.catalog.entries[b.id] = kept
				w.catalog.mu.Unlock()

				lost := fmt.Sprintf("from offset %d up to 30", kept.End)
				if err := w.m.Verify(w.Context(), VerifyRequest{})[0].Err; !strings.Contains(fmt.Sprint(err), lost) {
					w.Errorf("verification by the same leader: %v", err)
				}
				b.resign()
				b.lead(1, false)
				pass(time.Minute)
				b.dropLocal()
				if s := b.status(); s.Wait != WaitMissing || s.LogStart != 0 || s.LocalStart != local {
					w.Errorf("status %+v", s)
				}
				if _, err := b.fetch(kept.End); !errors.Is(err, kerr.KafkaStorageError) {
					w.Errorf("read: %v", err)
				}
				if f := w.m.Verify(w.Context(), VerifyRequest{})[0].Findings; len(f) != 1 || f[0].Base != kept.End ||
					f[0].Next != local {
					w.Errorf("findings %+v", f)
				}
				w.must(b.log.AdvanceLogStart(local))
				b.put("a=1")
				w.flush()
				b.wantEntry(local, 31)
			})
		})
	}
}
