package decide

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
)

func TestOnlyNodesOfThePreviousReleaseOrLaterMayRegister(t *testing.T) {
	for level, want := range map[int16]bool{5: true, 8: true, 9: false, record.MaxLevel: false} {
		for _, req := range []kmsg.Request{
			&kmsg.BrokerRegistrationRequest{Features: []kmsg.BrokerRegistrationRequestFeature{
				{Name: record.Transactions, MaxSupportedVersion: 2}, {Name: record.Feature, MaxSupportedVersion: level},
			}},
			&kmsg.ControllerRegistrationRequest{Features: []kmsg.ControllerRegistrationRequestFeature{
				{Name: record.Feature, MaxSupportedVersion: level},
			}},
		} {
			if _, isOld := FromOldRelease(req, nil); isOld != want {
				t.Errorf("%T with level %d: refused is %t", req, level, isOld)
			}
		}
	}
}
