package main

import (
	"encoding/json"
	"strings"
	"testing"

	"ottla"
	"ottla/internal/registry/client"
)

// clerkOfExternalRegistry sends requests of the form "METHOD TARGET BODY" to a new external registry. It returns
// a user who may read and write the topic orders, and a node whose console uses that registry.
func clerkOfExternalRegistry(t *testing.T, requests ...string) (queueUser, *ottla.Node) {
	_, address := startExternalRegistry(t)
	registry, err := client.OverHTTP(client.HTTPConfig{URL: address})
	if err != nil {
		t.Fatal(err)
	}
	for _, request := range requests {
		r := strings.SplitN(request, " ", 3)
		if err := registry.Do(t.Context(), r[0], r[1], json.RawMessage(r[2]), nil); err != nil {
			t.Fatalf("%s: %v", request, err)
		}
	}
	b, n := startSecuredNode(t, map[string]string{"ottla.console.registry.url": address}, "127.0.0.1:0")
	b.admin("topic create orders -p 1")
	return newQueueUser(b, "clerk", "read,write topic/orders"), n
}

func TestTheConsoleGuardsNamesakesInAnExternalRegistry(t *testing.T) {
	t.Parallel()
	u, n := clerkOfExternalRegistry(t,
		`POST /subjects/orders-value/versions {"schema":"\"int\""}`,
		`PUT /mode/orders-key {"mode":"READONLY"}`,
		`PUT /config/:.y:new-key {"alias":"orders-value"}`)
	u.allow("write topic/new")
	u.sees(n, "schemas/new?name=:.x:new-value", `schema="int"`, 303, "")
	for _, subject := range []string{":.x:orders-value", ":.x:orders-key", ":.y:new-key", "new-value"} {
		u.sees(n, "schemas/check?name="+subject, `schema="string"`, 200, "is compatible")
		u.sees(n, "schemas/new?name="+subject, `schema="string"`, 403, "needs the permission AlterConfigs")
	}
	u.allow("alter-configs topic/orders")
	u.sees(n, "schemas/new?name=:.x:orders-value", `schema="string"`, 303, "")
}

func TestTheConsoleGuardsReferencesInAnExternalRegistry(t *testing.T) {
	t.Parallel()
	const (
		enum     = `{"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}"}`
		toOrders = `"references":[{"name":"E","subject":"orders-key","version":1}]}`
		toPay    = `"references":[{"name":"E","subject":":.:pay-key","version":1}]}`
	)
	u, n := clerkOfExternalRegistry(t,
		`PUT /config/:.__GLOBAL: {"compatibility":"NONE"}`,
		`POST /subjects/orders-key/versions `+enum,
		`POST /subjects/pay-key/versions `+enum,
		`POST /subjects/orders-value/versions {"schema":"[\"E\"]",`+toOrders,
		`POST /subjects/pay-value/versions {"schema":"[\"E\",\"int\"]",`+toOrders,

		`POST /subjects/:.alias:orders-value/versions {"schema":"[\"E\"]",`+toPay,
		`POST /subjects/:.alias:orders-value/versions {"schema":"\"int\""}`,
		`PUT /config/:.alias:orders-value {"compatibility":"FULL_TRANSITIVE"}`,
		`PUT /config/:.alias:orders-key {"alias":"orders-value"}`,

		`POST /subjects/:.older:orders-value/versions {"schema":"[\"E\"]",`+toPay,
		`POST /subjects/:.older:orders-value/versions {"schema":"\"int\""}`,

		`POST /subjects/:.group:orders-value/versions {"schema":"[\"E\"]",`+toPay,
		`POST /subjects/:.group:orders-value/versions {"schema":"\"int\"","metadata":{"properties":{"major":"2"}}}`,
		`PUT /config/:.group:orders-value {"compatibility":"FULL","compatibilityGroup":"major"}`)

	for subject, form := range map[string]string{
		"orders-value":         `schema=["E"]&references=E=orders-key:1%0AE=pay-key:1`,
		":.alias:orders-key":   `schema="int"`,
		":.group:orders-value": `schema="int"`,
	} {
		u.sees(n, "schemas/check?name="+subject, form, 403, "Describe on the topic pay")
	}
	guess := `schema=[{"type":"enum","name":"E","symbols":["A"]}]`
	u.sees(n, "schemas/new?name=:.older:orders-value", guess, 403, "Describe on the topic pay")
	if page := u.sees(n, "schema?name=orders-key", "", 200, "orders-value"); strings.Contains(page, "not shown") {
		t.Error("the page counts a referrer that the user may not read")
	}
}

func TestTheConsoleGuardsNestedReferencesInAnExternalRegistry(t *testing.T) {
	t.Parallel()
	const toPay = `{"schema":"[\"E\"]","references":[{"name":"E","subject":":.:pay-key","version":1}]}`
	u, n := clerkOfExternalRegistry(t,
		`POST /subjects/pay-key/versions {"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"Hidden\"]}"}`,
		`POST /subjects/orders-key/versions {"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}"}`,
		`POST /subjects/:.plain:orders-key/versions `+toPay,
		`POST /subjects/:.shadowed:orders-key/versions `+toPay,
		`POST /subjects/:.shadowed:orders-value/versions {"schema":"[\"E\",\"int\"]",`+
			`"references":[{"name":"R","subject":"orders-key","version":1}]}`,
		`PUT /config/:.shadowed:orders-key {"alias":":.:orders-key"}`)

	u.sees(n, "schemas/check?name=orders-value", `schema=["E"]&references=E=orders-key:1`, 200, "is compatible")
	for _, denied := range [][3]string{
		{"orders-value", `schema=["E"]&references=R=:.shadowed:orders-key:1`, "is an alias"},
		{"orders-value", `schema=["E"]&references=R=:.shadowed:orders-value:1`, "is an alias"},
		{":.shadowed:orders-value", `schema={"type":"enum","name":"E","symbols":["A"]}`, "is an alias"},
		{"orders-value", `schema=["E"]&references=E=orders-key:1%0AE=:.plain:orders-key:1`, "on the topic pay"},
	} {
		u.sees(n, "schemas/check?name="+denied[0], denied[1], 403, denied[2])
		u.sees(n, "schemas/new?name="+denied[0], denied[1], 403, denied[2])
	}
}

func TestTheConsoleRefusesAnUnknownProtobufMessage(t *testing.T) {
	t.Parallel()
	u, n := clerkOfExternalRegistry(t,
		`POST /subjects/orders-value/versions {"schemaType":"PROTOBUF","schema":"message Order {}"}`)
	u.sees(n, "topic/produce?name=orders", "encoding=schema&value={}&value-message=Oder", 400, `has no message "Oder"`)
}
