package sqs

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowTransferIsInterruptedOnlyIfOthersLackMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		m, interrupted := newMemory(size), make(chan time.Time, 100)
		m.tryAcquire(size)
		defer m.watchTransfer(uploadTime, func(at time.Time) error { interrupted <- at; return nil })()
		after := func(event string, want int) {
			time.Sleep(uploadTime + time.Millisecond)
			if len(interrupted) != want {
				t.Fatalf("after %s: %d interruptions, want %d", event, len(interrupted), want)
			}
		}
		after("a quiet period", 0)
		m.tryAcquire(size)
		after("a refusal", 1)
		after("another quiet period", 1)
		go m.acquire(t.Context(), size)
		after("a wait began", 2)
		after("it went on", 3)
	})
}

// interruption fails one read as net/http does at a deadline.
type interruption struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (i interruption) Read([]byte) (int, error) {
	if i.ctx.Err() != nil {
		return 0, io.EOF
	}
	i.cancel()
	return 0, os.ErrDeadlineExceeded
}

func TestAnInterruptedUploadIsReadToItsEndAndThrottled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	half := strings.Repeat("x", 450_000)
	rest, w := strings.NewReader(half), httptest.NewRecorder()
	body := io.MultiReader(strings.NewReader(half), interruption{ctx, cancel}, rest)
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", body)
	r.Header.Set(targetHeader, targetPrefix+"SendMessage")
	newFixture(t).ServeHTTP(w, r)
	if rest.Len() > 0 || !strings.Contains(w.Body.String(), "Throttled") || w.Header().Get("Connection") != "close" {
		t.Errorf("%d bytes are unread, and the response is %v %s", rest.Len(), w.Header(), w.Body)
	}
}
