package image

import (
	"slices"
	"testing"

	"ottla/controller/record"
	"ottla/protocol"
)

func TestTheOldestEndedStoreWriterIsForgotten(t *testing.T) {
	img := Empty()
	apply := func(records ...*record.Record) {
		var err error
		for list := range record.Split(slices.Values(records), 1<<20) {
			if img, _, err = img.ApplyList(img.Offset()+1, 0, record.Encode(list)); err != nil {
				t.Fatal(err)
			}
		}
	}
	var all []protocol.ID
	for n := range maxStoreWriters + 1 {
		all = append(all, protocol.NewID())
		if n == 0 {
			apply(record.Of(&record.BrokerRegistration{Id: 1, IncarnationId: all[0][:],
				Endpoints: []*record.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 1}}}))
		}
		apply(img.StoreWriterRecords(img.Offset()+1, all[n])...)
	}
	for n, incarnation := range all {
		if known := img.IsStoreWriter(incarnation); known != (n != 1) {
			t.Errorf("incarnation %d: known is %t", n, known)
		}
	}
}
