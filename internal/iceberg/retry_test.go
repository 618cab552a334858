package iceberg

import (
	"context"
	"testing"
	"time"
)

func TestARetryOutlastsItsCaller(t *testing.T) {
	outcomes := map[bool]int{}
	for timeout := 5 * time.Millisecond; timeout < time.Second; timeout += timeout / 3 {
		inWorld(t, 0, upsertBySchema, func(w *world) {
			w.put(0, 0, "k", `{"v": "1"}`) // rejected, because there is no schema yet
			w.flush()
			w.register(`{"properties": {"v": {"type": "string"}}}`)

			ctx, cancel := context.WithTimeout(w.Context(), timeout)
			defer cancel()
			got, err := w.service(0).Retry(ctx, "t", false)
			w.check(err)
			finished := got[0].Error == ""
			outcomes[finished]++
			if finished == got[0].Retry || (finished && got[0].Rejected > 0) {
				t.Errorf("after %v: %+v", timeout, got)
			}
			time.Sleep(time.Minute)
			w.expectByKey("v", map[string]string{"k": "1"})
		})
	}
	if len(outcomes) != 2 {
		t.Errorf("the timeouts must fall before and after the end of the retry: %v", outcomes)
	}
}
