package health

import (
	"strings"
	"testing"

	"ottla/internal/storage/status"
)

func TestEachDirectoryThatIsSetAsideForALostObjectFailsHealthAtOnce(t *testing.T) {
	broker := &status.Broker{InUse: true, Custody: status.Custody{Kept: []status.Kept{
		{Topic: "t", Partition: 0, Lost: true, Directory: "/data/first"},
		{Topic: "t", Partition: 1, Lost: true, Directory: "/data/second"},
	}}}
	findings := listStores([]Store{{1, broker}})
	if len(findings) != 2 {
		t.Fatalf("the findings are %+v, want two", findings)
	}
	for i, f := range findings {
		if directory := broker.Custody.Kept[i].Directory; f.Notice || !strings.Contains(f.Message, directory) {
			t.Errorf("finding %d is %+v, want a problem that names %s", i, f, directory)
		}
	}
}

func TestAFindingNamesAPartitionOnceForAllItsReplicas(t *testing.T) {
	kept := status.Custody{Kept: []status.Kept{{Topic: "t"}}}
	broker := &status.Broker{InUse: true, Custody: kept}
	findings := listStores([]Store{{1, broker}, {2, broker}})
	if len(findings) != 1 || !strings.HasPrefix(findings[0].Message, "t-0 on nodes 1 and 2:") {
		t.Errorf("the findings are %+v", findings)
	}
}
