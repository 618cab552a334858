package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	registryclient "ottla/internal/registry/client"
	"ottla/log/vfs"
	"ottla/protocol"
)

// expectRegistry sends "METHOD TARGET [BODY]" to this very node, and looks for want in the status and body.
func (n *node) expectRegistry(t *testing.T, request, want string) {
	t.Helper()
	cl := n.client(t, kgo.RequestTimeoutOverhead(time.Minute))
	defer cl.Close()
	parts := append(strings.SplitN(request, " ", 3), "")
	resp, err := registryclient.OverKafka(cl.SeedBrokers()[0])(t.Context(),
		api.Request{Method: parts[0], Target: parts[1], Body: []byte(parts[2])})
	if got := fmt.Sprintf("%d %s", resp.Status, resp.Body); err != nil || !strings.Contains(got, want) {
		t.Errorf("node %d, %.200s: %.500s, %v; want %s", n.NodeID(), request, got, err, want)
	}
}

const (
	registerInt  = `POST /subjects/s/versions {"schema":"\"int\""}`
	registerLong = `POST /subjects/s/versions {"schema":"\"long\""}`
)

func TestTheRegistryHasNoTopicBeforeItsFirstChangeAndSurvivesAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, nil)
		n.expectRegistry(t, "GET /subjects", "200 []")
		n.expectRegistry(t, `POST /subjects/s/versions {"schema":"?"}`, "42201")
		if topics, err := n.admin(t).ListTopicsWithInternal(t.Context()); err != nil || len(topics) > 0 {
			t.Errorf("topics %v, %v", topics.Names(), err)
		}
		n.expectRegistry(t, registerInt, `"id":1`)
		n.expectRegistry(t, `PUT /config/s {"compatibility":"FULL"}`, "200")
		after := startBubbleNode(t, disk.CrashClone(nil, 0), nil)
		after.expectRegistry(t, registerLong, `409 {"error_code":40901`)
	})
}

// formRegistry returns the index of the coordinator of three nodes that have one schema.
func formRegistry(t *testing.T) (_ *cluster, coordinator int) {
	c := newCluster(t, 3)
	c.form()
	time.Sleep(5 * time.Second) // all three vote
	c.nodes[1].expectRegistry(t, registerInt, `"id":1`)
	metadata, err := c.nodes[1].admin(t).Metadata(t.Context(), protocol.RegistryTopic)
	if err != nil {
		t.Fatal(err)
	}
	return c, int(metadata.Topics[protocol.RegistryTopic].Partitions[0].Leader) - 1
}

func TestAReplacedRegistryCoordinatorNeitherGivesIDsNorDeniesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, old := formRegistry(t)
		others := []int{(old + 1) % 3, (old + 2) % 3}
		for _, i := range others {
			c.network.Cut(c.host(old), c.host(i))
		}
		c.nodes[others[0]].expectRegistry(t, registerLong, `"id":2`)
		c.nodes[old].expectRegistry(t, "GET /schemas/ids/2", "50004")
		c.nodes[old].expectRegistry(t, `POST /subjects/t/versions {"schema":"\"string\""}`, "is not available")
		for _, i := range others {
			c.network.Heal(c.host(old), c.host(i))
		}
		c.nodes[old].expectRegistry(t, "GET /schemas/ids/2/schema", `200 "long"`)
		c.nodes[old].expectRegistry(t, "GET /subjects", `200 ["s"]`)
	})
}

func TestALargeSchemaTravelsOverTheKafkaProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, coordinator := formRegistry(t)
		body := `{"schemaType":"JSON","schema":"{\"title\":\"` + strings.Repeat("a", 1_000_000) + `\"}"}`
		c.nodes[(coordinator+1)%3].expectRegistry(t, "POST /subjects/large/versions "+body, `"id":2`)
	})
}

func TestALoneNodeServesTheSchemaIDsThatItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, coordinator := formRegistry(t)
		lone := (coordinator + 1) % 3
		c.nodes[lone].expectRegistry(t, "GET /schemas/ids/1", "200")
		c.network.Cut(c.host(lone), c.host(coordinator))
		c.network.Cut(c.host(lone), c.host((lone+1)%3))
		c.nodes[lone].expectRegistry(t, "GET /schemas/ids/1", `"schema":"\"int\""`)
		c.nodes[lone].expectRegistry(t, "GET /schemas/ids/2", "the leader of __ottla_schemas, does not answer")
	})
}
