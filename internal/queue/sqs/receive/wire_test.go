package receive

import (
	"bytes"
	"errors"
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// Random values notice a field that is added to the types of package lease but not to the format.
func TestEveryFieldTravelsAndTruncationIsNoticed(t *testing.T) {
	travels := func(d lease.Demand, c lease.Change, r lease.Record) bool {
		r.StateID = 0 // only push reads it, and push leases on its own broker
		d.Partitions = append(d.Partitions, protocol.TopicIDPartition{})
		r.Headers = append(r.Headers, kmsg.Header{Key: "null"}, kmsg.Header{Key: "empty", Value: []byte{}})
		req, resp := request{methodChange, d, []lease.Change{c}}, response{ownErrors, []lease.Record{r, {}}}
		body := req.encode()
		for n := range body {
			if _, err := Handler(nil)(t.Context(), bytes.Clone(body[:n])); !errors.Is(err, errMalformed) {
				return false
			}
		}
		return reflect.DeepEqual(readRequest(&kbin.Reader{Src: body}), req) &&
			reflect.DeepEqual(readResponse(&kbin.Reader{Src: resp.encode()}), resp)
	}
	if err := quick.Check(travels, &quick.Config{MaxCount: 10, Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Fatalf("%.500v", err)
	}
}
