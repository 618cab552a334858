package sqs

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ottla/protocol/audit"
)

func TestACompressedRequestIsSignedAsSentAndLimitedAsDecoded(t *testing.T) {
	noise := make([]byte, 4*freeBytes)
	for i, random := 0, rand.New(rand.NewPCG(1, 1)); i < len(noise); i++ {
		noise[i] = 'a' + byte(random.IntN(26))
	}
	for _, row := range []struct{ action, message, want string }{
		{"SendMessage", "hello", "MessageId"},
		{"SendMessage", strings.Repeat("x", 4*freeBytes), "MessageId"},
		{"SendMessage", string(noise), "MessageId"},
		{"SendMessage", strings.Repeat("x", maxRequestBytes), errRequestTooLarge.Message},
		{"SendMessage", `","a":[` + strings.Repeat("0,", maxValues) + `0],"b":"`, errTooManyValues.Message},
		{receiveAction, strings.Repeat("x", freeBytes), errPollTooLarge.Message},
	} {
		var sent bytes.Buffer
		zipper := gzip.NewWriter(&sent)
		_, err := fmt.Fprintf(zipper, "\uFEFF"+`{"QueueUrl":"http://localhost/1/q","MessageBody":"%s"}`, row.message)
		if err := errors.Join(err, zipper.Close()); err != nil {
			t.Fatal(err)
		}
		f, w := newFixture(t), httptest.NewRecorder()
		f.o.LogIn = func(_ *http.Request, read func() ([]byte, error)) (audit.Client, error) {
			signed, err := read()
			if !bytes.Equal(signed, sent.Bytes()) {
				t.Errorf("the login got %.20q", signed)
			}
			return audit.Client{}, err
		}
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(sent.Bytes()))
		r.Header = http.Header{targetHeader: {targetPrefix + row.action}, "Content-Encoding": {"gzip"}}
		f.ServeHTTP(w, r)
		stored := len(f.ready) == 1 && string(f.ready[0].Value) == row.message
		if !strings.Contains(w.Body.String(), row.want) || stored != (w.Code == http.StatusOK) {
			t.Errorf("%.20s: stored %t, %s", row.message, stored, w.Body)
		}
		if !f.requests.used.TryAcquire(f.requests.used.Max) {
			t.Errorf("%.20s: memory is still held", row.message)
		}
	}
}
