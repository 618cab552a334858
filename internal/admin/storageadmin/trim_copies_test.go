package storageadmin

import (
	"strings"
	"testing"

	"ottla/internal/storage/status"
)

func TestATrimOfALostObjectIsRefusedWhileItsRecordsMayHaveACopy(t *testing.T) {
	lostAt := func(base int64, err string) []status.Partition {
		return []status.Partition{{Topic: "t", Damaged: []status.Finding{{Base: base, Next: base + 10, Error: err}}}}
	}
	unchecked := status.Custody{Kept: []status.Kept{{Topic: "t", Directory: "/data/aside"}}}
	for name, c := range map[string]struct {
		broker status.Broker
		down   []int32
		want   string
	}{
		"no copy":                  {broker: status.Broker{Partitions: lostAt(0, "")}},
		"nothing is lost":          {down: []int32{3}},
		"the lost object stays":    {broker: status.Broker{Partitions: lostAt(10, "")}, down: []int32{3}},
		"a broker is down":         {status.Broker{Partitions: lostAt(0, "")}, []int32{3}, "node 3 cannot be asked"},
		"segments are not checked": {status.Broker{Custody: unchecked}, nil, "/data/aside"},
		"shared objects":           {status.Broker{Partitions: lostAt(0, status.SharedMayRemain)}, nil, "shared/"},
	} {
		loss := &TrimLoss{Plan: []PartitionTrim{{NewStart: 10, End: 20}}}
		loss.addOtherCopies(trimSurvey{"t", []storageAnswer{{Response: status.Response{Broker: &c.broker}}}, c.down})
		if got := strings.Join(loss.reasons, "; "); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: the reasons are %q, want %q", name, got, c.want)
		}
	}
}
