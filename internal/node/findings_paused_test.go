package node

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAPauseNamesOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	n := mustStart(t, Config{
		FS: vfs.NewMem(), Data: "data", Listen: "127.0.0.1:0",
		Properties: map[string]string{"log.cleaner.enable": "false"},
	})
	defer mustClose(t, n)
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	compacted := map[string]*string{"cleanup.policy": new("compact")}
	for _, topic := range []string{"prices", "salaries"} {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, compacted, topic); err != nil {
			t.Fatal(err)
		}
	}
	mayDescribe := func(r protocol.Resource) bool { return r.Name == "prices" }
	found := pauseFinder{host: n.host}.findings(n.host.Image(), false, mayDescribe)
	if len(found) != 1 || !strings.Contains(found[0].Fact, "has not compacted prices for") {
		t.Errorf("%+v", found)
	}
}
