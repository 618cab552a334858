//go:build clients

package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

// serializer is a client library. Every call starts with empty caches. The error for a refusal of the registry
// contains "status N".
type serializer interface {
	// write registers the schema and its reference as the library's users do, and produces one record.
	write(*testing.T, writeRequest) error
	read(*testing.T, readRequest) ([]order, error)
}

type writeRequest struct {
	endpoint
	Topic    string      `json:"topic"`
	Schema   orderSchema `json:"schema"`
	Order    order       `json:"order"`
	InHeader bool        `json:"inHeader"` // where the schema's id goes
}

type readRequest struct {
	endpoint
	Topics []string    `json:"topics"`
	Count  int         `json:"count"`  // of all records in the topics
	Schema orderSchema `json:"schema"` // for the format, and for readers that need generated Protobuf code
}

type library struct {
	serializer
	name                        string
	writesHeaders, readsHeaders bool
	setsConfig                  bool // of each subject in which it registers
	// omitsIndexes is a fault of KafkaJS's client: its Protobuf records lack the message indexes, so Confluent's
	// deserializers cannot read them.
	omitsIndexes, readsWithoutIndexes bool
}

func TestSchemaRegistryClients(t *testing.T) {
	libraries := []library{
		{serializer: startPythonSerializer(t), name: "python", writesHeaders: true, readsHeaders: true},
		{serializer: startNodeSerializer(t, "confluent"), name: "confluent-js", writesHeaders: true, readsHeaders: true},
		{serializer: startNodeSerializer(t, "kafkajs"), name: "kafkajs", setsConfig: true,
			omitsIndexes: true, readsWithoutIndexes: true},
		{serializer: franzSerializer{}, name: "franz-go", writesHeaders: true, readsHeaders: true},
		{serializer: commandSerializer{}, name: "ottla", readsHeaders: true, readsWithoutIndexes: true},
	}
	exchange := func(t *testing.T, c *registryCluster) {
		for _, history := range orderHistories(t) {
			t.Run(history.first.Type.String(), func(t *testing.T) { exchangeOrders(t, c, libraries, history) })
		}
	}
	t.Run("path", func(t *testing.T) { exchange(t, startOpenRegistry(t, "--http", "/registry")) })
	t.Run("port", func(t *testing.T) { exchange(t, startOpenRegistry(t, "--registry", "")) })
	t.Run("login", func(t *testing.T) {
		c := startSecuredRegistry(t)
		exchange(t, c)
		t.Run("few permissions", func(t *testing.T) { writeWithFewPermissions(t, c, libraries) })
		t.Run("refusals", func(t *testing.T) { refuseUsers(t, c, libraries) })
	})
}

// orderTopic is what one library has written.
type orderTopic struct {
	name                     string
	inHeader, withoutIndexes bool
	orders                   []order
}

// exchangeOrders has every library write topics of its own, and then read all topics through another node.
func exchangeOrders(t *testing.T, c *registryCluster, libraries []library, history orderHistory) {
	var written []orderTopic
	for i, l := range libraries {
		t.Run(l.name+" writes", func(t *testing.T) {
			topic := orderTopic{name: fmt.Sprintf("orders-%s-%s", history.first.Type, l.name)}
			topic.withoutIndexes = l.omitsIndexes && history.first.Type == sr.TypeProtobuf
			written = append(written, evolveOrders(t, c, i, l, topic, history))
			if l.writesHeaders {
				topic.name, topic.inHeader = topic.name+"-headers", true
				written = append(written, evolveOrders(t, c, i+1, l, topic, history))
			}
		})
	}
	for i, l := range libraries {
		t.Run(l.name+" reads", func(t *testing.T) {
			readOrders(t, l, readRequest{endpoint: c.endpoint(i+2, "reader"), Schema: history.second}, written)
		})
	}
}

// evolveOrders writes with the first schema, the second, and the first again, and is refused the incompatible one.
func evolveOrders(t *testing.T, c *registryCluster, node int, l library, topic orderTopic, h orderHistory) orderTopic {
	validation := "full"
	if topic.withoutIndexes {
		validation = "id"
	}
	c.createTopic(t, topic.name, validation)
	req := writeRequest{endpoint: c.endpoint(node, "writer"), Topic: topic.name, InHeader: topic.inHeader}
	for i, s := range []orderSchema{h.first, h.second, h.first} {
		req.Schema, req.Order = s, s.example(fmt.Sprint(topic.name, "-", i))
		need(t, l.write(t, req))
		topic.orders = append(topic.orders, req.Order)
	}
	req.Schema = h.incompatible
	wantStatus(t, "an incompatible schema", l.write(t, req), 409)

	checkVersions(t, c.endpoint(node+1, "reader").registry(t), topic, h)
	return topic
}

func checkVersions(t *testing.T, registry *sr.Client, topic orderTopic, h orderHistory) {
	versions, err := registry.Schemas(t.Context(), topic.name+"-value")
	need(t, err)
	if len(versions) != 2 {
		t.Fatalf("%s has %d versions, want 2: %+v", topic.name, len(versions), versions)
	}
	// Some libraries send Protobuf schemas as descriptors, which must match their text.
	found, err := registry.LookupSchema(t.Context(), topic.name+"-value",
		sr.Schema{Type: h.first.Type, Schema: h.first.Text, References: h.first.references(1)})
	if err != nil || found.Version != 1 {
		t.Errorf("a lookup of the first schema in %s: version %d, %v; it has %+v", topic.name, found.Version, err, versions)
	}
	for _, v := range versions {
		if want := h.first.references(1); !slices.Equal(v.References, want) {
			t.Errorf("version %d of %s refers to %v, want %v", v.Version, v.Subject, v.References, want)
		}
	}
}

func readOrders(t *testing.T, l library, req readRequest, written []orderTopic) {
	var want []order
	for _, topic := range written {
		if (!topic.inHeader || l.readsHeaders) && (!topic.withoutIndexes || l.readsWithoutIndexes) {
			req.Topics, want = append(req.Topics, topic.name), append(want, topic.orders...)
		}
	}
	if req.Count = len(want); req.Count == 0 {
		t.Fatal("nothing was written")
	}
	got, err := l.read(t, req)
	need(t, err)
	for _, orders := range [][]order{got, want} {
		slices.SortFunc(orders, func(a, b order) int { return strings.Compare(a.ID, b.ID) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// Serializers register a schema's references again, which must not need the permission to change them.
func writeWithFewPermissions(t *testing.T, c *registryCluster, libraries []library) {
	for _, h := range orderHistories(t) {
		req := writeRequest{Topic: fmt.Sprint("orders-", h.first.Type), Schema: h.first, Order: h.first.example("1")}
		c.createTopic(t, req.Topic, "id")
		for i, l := range libraries {
			req.endpoint = c.endpoint(i, "producer")
			if err := l.write(t, req); l.setsConfig {
				wantStatus(t, l.name+" without AlterConfigs", err, 403)
			} else if err != nil {
				t.Errorf("%s writes %s: %v", l.name, req.Topic, err)
			}
		}
	}
}

func refuseUsers(t *testing.T, c *registryCluster, libraries []library) {
	s := orderHistories(t)[0].first
	for i, l := range libraries {
		req := writeRequest{endpoint: c.endpoint(i, "writer"), Topic: "payments", Schema: s, Order: s.example("1")}
		wantStatus(t, l.name+" with another's topic", l.write(t, req), 403)
		req.endpoint, req.Topic = c.endpoint(i, "reader"), "orders-new"
		wantStatus(t, l.name+" as a reader", l.write(t, req), 403)
		req.Password = "mistyped"
		wantStatus(t, l.name+" with a wrong password", l.write(t, req), 401)
	}
}

func wantStatus(t *testing.T, what string, err error, status int) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), fmt.Sprint("status ", status)) {
		t.Errorf("%s: got %v, want status %d", what, err, status)
	}
}
