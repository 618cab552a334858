package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestACommandsNeedsDoNotHideTheMissingPermission(t *testing.T) {
	denied := kerr.TopicAuthorizationFailed
	for _, c := range []struct {
		err  error
		want string
	}{
		{denied, `PRINCIPAL read topic/t"`},
		{ToDescribe.Topic("t").Cannot("describe topic", denied, ""), `PRINCIPAL read topic/t"`},
		{ToDelete.Group("g").Cannot("delete group", denied, ""), `PRINCIPAL read topic/t"`},
		{ToCreate.Topic("t").Cannot("create topic", denied, ""), `PRINCIPAL read,create topic/t"`},
		{ToDescribe.Topic("other").Cannot("describe topic", denied, ""), `PRINCIPAL describe topic/other"`},
		{ToRead.Topic("t").Cannot("read topic", denied, "You also need Delete"), "You also need Delete"},
	} {
		if got := CommandNeeds(c.err, "read", "topic", "t"); !strings.Contains(got.Error(), c.want) {
			t.Errorf("got %v, want %s", got, c.want)
		}
	}
}

func TestARefusedProducerIDAsksForWriteOnTheTopic(t *testing.T) {
	err := ToWrite.Topic("t").Cannot("produce to topic", kerr.ClusterAuthorizationFailed, "")
	if !strings.Contains(err.Error(), `PRINCIPAL write topic/t"`) {
		t.Error(err)
	}
}
