package decide

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
)

func TestResourcesWithLongNamesCountSeveralTimes(t *testing.T) {
	resources := make([]kmsg.IncrementalAlterConfigsRequestResource, 101)
	for n := range resources {
		resources[n].ResourceType = kmsg.ConfigResourceTypeClientMetrics
		resources[n].ResourceName = fmt.Sprint(n, strings.Repeat("x", 9*namedResourceBytes))
	}
	if codes, records := setOnEach(t, 6, resources...); records != 100 || codes[100] != kerr.PolicyViolation.Code {
		t.Errorf("%d records, and the last resource got the code %d", records, codes[100])
	}
}

func TestQuotaEntitiesBeyondTheLimitAreRefused(t *testing.T) {
	d, entities := &decision{view: image.Empty()}, maxQuotaEntities-1
	ops := []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}}
	for n, want := range []int16{0, kerr.PolicyViolation.Code} {
		err := d.alterEntity(map[string]*string{"user": new(fmt.Sprint("user-", n))}, ops, &entities)
		if protocol.ErrorCode(err) != want || len(d.records) != 1 {
			t.Errorf("entity %d: error %v and %d records", n, err, len(d.records))
		}
	}
}
