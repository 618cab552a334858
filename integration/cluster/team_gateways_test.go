package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/queue/sqs/sigv4"
	"ottla/protocol/config"
)

const restJSON = "application/vnd.kafka.json.v2+json"

func TestPlainHTTPRoutesAreNotForTeams(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	var position kadm.Offsets
	position.AddOffset("pay.orders", 0, 1, -1)
	s.check(kadm.NewClient(s.owner).CommitAllOffsets(t.Context(), "pay.billing", position))
	rows := []teamRow{
		{"GET /healthz", "", forAll, ""},
		{"GET /readyz", "", forAll, ""},
		{"GET /metrics", "", forNobody, ""},
		{"GET /metadata", "", forNobody, ""},
		{"GET /groups", "", forNobody, ""},
		{"GET /groups?group=pay.billing", "", forTheTeam, "Empty"},
	}
	for _, profile := range []string{"", "heap", "goroutine", "profile", "mutex", "symbol", "trace"} {
		rows = append(rows, teamRow{"GET /debug/pprof/" + profile, "", forNobody, ""})
	}
	s.checkRows(s.withPasswords("", ""), rows)
}

func schemaBody(schema string) string { return fmt.Sprintf(`{"schema":%q}`, schema) }

func TestRegistryRoutesForAnOwnerAMemberAndANeighbour(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	send := s.withPasswords("/registry", "application/json")
	const money = `{"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message Money { int32 canary = 1; }"}`
	const importsMoney = `{"schemaType":"PROTOBUF","references":[{"name":"m.proto","subject":"acme/money.proto","version":1}],` +
		`"schema":"syntax = \"proto3\"; import \"m.proto\"; message Bill { Money total = 1; }"}`
	order := schemaBody(avroRecord("Order", "canary"))
	s.checkRows(send, []teamRow{
		{"POST /subjects/pay.orders-value/versions", order, forTheTeam, `"id":1`},
		{"POST /subjects/acme%2Fmoney.proto/versions", money, forTheTeam, ""},
		{"POST /subjects/pay.bills-value/versions", importsMoney, forTheTeam, ""},
		{"POST /subjects/ship.bills-value/versions", importsMoney, forNobody, ""},
		{"POST /subjects/org.other.Order/versions", order, forNobody, ""},
		{"POST /subjects/orders-value/versions", order, forNobody, ""},
	})
	_, version := send("owner", "GET /subjects/pay.orders-value/versions/1", "")
	var first struct{ GUID string }
	s.check(json.Unmarshal([]byte(version), &first))
	rows := []teamRow{
		{"GET /subjects", "", forAll, "acme/money.proto"},
		{"GET /subjects?deleted=true&subjectPrefix=:*:", "", forAll, "pay.orders-value"},
		{"GET /schemas", "", forAll, "canary"},
		{"GET /schemas/ids/1", "", forTheTeam, "canary"},
		{"GET /schemas/ids/2", "", forTheTeam, "canary"},
		{"GET /schemas/ids/1/schema", "", forTheTeam, "canary"},
		{"GET /schemas/ids/1/subjects", "", forTheTeam, "pay.orders-value"},
		{"GET /schemas/ids/1/versions", "", forTheTeam, "pay.orders-value"},
		{"GET /schemas/guids/" + first.GUID, "", forTheTeam, "canary"},
		{"GET /schemas/guids/" + first.GUID + "/ids", "", forAll, `"id":1`},
		{"GET /subjects/acme%2Fmoney.proto/versions/1/referencedby", "", forTheTeam, "[3]"},
		{"GET /config", "", forNobody, ""},
		{"GET /config/pay.orders-value?defaultToGlobal=true", "", forTheTeam, "BACKWARD"},
		{"GET /mode", "", forNobody, ""},
		{"PUT /config", `{"compatibility":"NONE"}`, forNobody, ""},
		{"DELETE /config", "", forNobody, ""},
		{"PUT /mode", `{"mode":"READONLY"}`, forNobody, ""},
		{"DELETE /mode", "", forNobody, ""},
		{"DELETE /contexts/.other", "", forNobody, ""},
		{"POST /restore", `{"subject":"pay.orders-value"}`, "404 404 404", ""}, // only for nodes
		{"POST /", "", forAll, ""},
	}
	for _, path := range []string{"", "contexts", "schemas/types", "v1/metadata/id", "v1/metadata/version"} {
		rows = append(rows, teamRow{"GET /" + path, "", forAll, ""})
	}
	// The subjects are named after a topic, a topic and a record, and a record.
	for _, subject := range []string{"pay.refunds-value", "pay.refunds-com.acme.Refund", "com.acme.Refund"} {
		path := "/subjects/" + subject
		rows = append(rows, []teamRow{
			{"POST " + path + "/versions", order, forTheTeam, ""},
			{"POST " + path, order, forTheTeam, subject},
			{"GET " + path + "/metadata?key=a&value=b", "", "404 404 403", ""},
			{"GET " + path + "/versions", "", forTheTeam, "[1]"},
			{"GET " + path + "/versions/1", "", forTheTeam, "canary"},
			{"GET " + path + "/versions/1/schema", "", forTheTeam, "canary"},
			{"POST /compatibility" + path + "/versions", order, forTheTeam, "true"},
			{"POST /compatibility" + path + "/versions/1", order, forTheTeam, "true"},
			{"PUT /config/" + subject, `{"compatibility":"FULL"}`, forOwner, "FULL"},
			{"GET /config/" + subject, "", forTheTeam, "FULL"},
			{"DELETE /config/" + subject, "", forOwner, ""},
			{"PUT /mode/" + subject, `{"mode":"READONLY"}`, forOwner, ""},
			{"GET /mode/" + subject, "", forTheTeam, "READONLY"},
			{"DELETE /mode/" + subject, "", forOwner, ""},
			{"DELETE " + path + "/versions/1", "", forOwner, "1"},
			{"DELETE " + path + "?permanent=true", "", forOwner, "[1]"},
		}...)
	}
	s.checkRows(send, rows)
}

func TestATeamThatFillsItsShareOfTheRegistryLeavesTheRestToOthers(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	limit := []kadm.AlterConfig{{Name: "ottla.registry.max.bytes", Value: new("800000")}}
	altered, err := kadm.NewClient(s.admin).AlterBrokerConfigs(t.Context(), limit)
	s.check(err)
	s.check(altered[0].Err)
	send := s.withPasswords("/registry", "application/json")
	large := schemaBody(`{"type":"record","name":"Large","fields":[],"doc":"` + strings.Repeat("x", 100_000) + `"}`)
	small := schemaBody(`"int"`)
	s.checkRows(send, []teamRow{
		{"POST /subjects/com.acme.Large/versions", large, "200 - -", ""},
		{"POST /subjects/pay.orders-value/versions", small, "422 422 403", "Team payments has its 100000 bytes"},
		{"POST /subjects/acme%2Fa.proto/versions", small, "422 422 403", "Team payments has its 100000 bytes"},
		{"POST /subjects/:.other:pay.orders-value/versions", small, "422 422 403", "Team payments has its 100000 bytes"},
		{"GET /subjects/com.acme.Large/versions", "", forTheTeam, "[1]"},
	})
	if status, answer := send("neighbour", "POST /subjects/ship.parcels-value/versions", small); status != http.StatusOK {
		t.Errorf("the neighbour's own subject: status %d: %s", status, answer)
	}
	s.checkRows(send, []teamRow{
		{"DELETE /subjects/com.acme.Large", "", "200 - -", ""},
		{"DELETE /subjects/com.acme.Large?permanent=true", "", "200 - -", ""},
		{"POST /subjects/pay.orders-value/versions", small, "200 - -", ""},
	})
}

func TestRESTRoutesForAnOwnerAMemberAndANeighbour(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	const records, instance = `{"records":[{"value":1}]}`, "/consumers/pay.billing/instances/USER"
	const partitions = `{"partitions":[{"topic":"pay.orders","partition":0}]}`
	const offsets = `{"offsets":[{"topic":"pay.orders","partition":0,"offset":0}]}`
	const noContent = "204 204 403"
	v3 := "POST /v3/clusters/" + s.ClusterID() + "/topics/pay.orders/records"
	s.checkRows(s.withPasswords("/rest", "application/json"), []teamRow{
		{"GET /v3/clusters", "", forAll, ""},
		{"POST /topics/pay.orders/records", "1", forTheTeam, ""},
		{v3, `{"value":{"type":"JSON","data":1}}`, forTheTeam, `"error_code":200`},
		{"GET /topics/pay.orders/records", "", forTheTeam, "canary"},
		{"POST /topics/outside/records", "1", forNobody, ""},
		{"POST /topics/pay.fresh/records", "1", "200 404 403", ""}, // creates the topic
	})
	s.createTopic(s.owner, "pay.events", nil)
	s.produce(&kgo.Record{Topic: "pay.events", Value: []byte(`"canary"`)})
	send := s.withPasswords("/rest", restJSON)
	s.checkRows(func(user, request, body string) (int, string) {
		own := strings.NewReplacer("USER", user)
		return send(user, own.Replace(request), own.Replace(body))
	}, []teamRow{
		{"GET /", "", forAll, ""},
		{"GET /brokers", "", forAll, ""},
		{"GET /topics", "", forAll, "pay.orders"},
		{"GET /topics/pay.orders", "", forTheTeam, "retention.ms"},
		{"GET /topics/ship.parcels", "", "403 403 200", ""},
		{"GET /topics/pay.orders/partitions", "", forTheTeam, ""},
		{"GET /topics/pay.orders/partitions/0", "", forTheTeam, ""},
		{"GET /topics/pay.orders/partitions/0/offsets", "", forTheTeam, ""},
		{"POST /topics/pay.orders", records, forTheTeam, ""},
		{"POST /topics/pay.orders/partitions/0", records, forTheTeam, ""},
		{"POST /consumers/outside", "{}", forNobody, ""},
		{"POST /consumers/pay.billing", `{"name":"USER","format":"json","auto.offset.reset":"earliest",` +
			`"auto.commit.enable":"false"}`, forTheTeam, ""},
		{"POST " + instance + "/assignments", `{"partitions":[{"topic":"pay.events","partition":0}]}`, noContent, ""},
		{"GET " + instance + "/records?timeout=60000", "", forTheTeam, "canary"},
		{"GET /consumers/pay.billing/instances/owner/assignments", "", "200 404 403", "pay.events"},
		{"POST " + instance + "/assignments", partitions, noContent, ""},
		{"POST " + instance + "/positions", offsets, noContent, ""},
		{"POST " + instance + "/positions/beginning", partitions, noContent, ""},
		{"POST " + instance + "/positions/end", partitions, noContent, ""},
		{"POST " + instance + "/offsets", offsets, forTheTeam, ""},
		{"GET " + instance + "/offsets", partitions, forTheTeam, "pay.orders"},
		{"DELETE " + instance + "/subscription", "", noContent, ""},
		{"POST " + instance + "/subscription", `{"topics":["ship.parcels"]}`, forNobody, ""},
		{"POST " + instance + "/subscription", `{"topics":["pay.orders"]}`, "204 - 403", ""},
		{"GET " + instance + "/subscription", "", forTheTeam, "pay.orders"},
		{"DELETE /consumers/pay.billing/instances/owner", "", "204 404 403", ""},
		{"POST /consumers/ship.spy", `{"name":"spy"}`, "403 403 200", ""},
		{"POST /consumers/ship.spy/instances/spy/subscription", `{"topics":["pay.orders"]}`, forNobody, ""},
	})
}

// taskHandle stands for the handle of the last move task, which has the name of its queue in it.
const taskHandle = "TASK OF pay.failed"

// sqsSender signs with the keys that each team's owner has created for its users. The member is pay.worker.
func (s *teamSite) sqsSender() sender {
	ctx, neighbour := s.t.Context(), s.client("neighbour")
	s.check(accessadmin.ChangeUserGroup(ctx, s.admin, teamGroup("payments", "pay.lead")))
	for name, by := range map[string]*kgo.Client{"pay.worker": neighbour, "pay.lead": s.client("member"), "admin": s.owner} {
		if _, _, err := accessadmin.CreateAccessKey(ctx, by, name); err == nil {
			s.t.Fatalf("a user who does not manage %s has created a key for it", name)
		}
	}
	keys := map[string][2]string{}
	create := func(user string, by *kgo.Client, name string) {
		id, secret, err := accessadmin.CreateAccessKey(ctx, by, name)
		s.check(err)
		keys[user] = [2]string{id, secret}
	}
	create("owner", s.owner, "pay.lead")
	create("member", s.owner, "pay.worker")
	create("neighbour", s.admin, "neighbour")
	var message, task string // the handles in the last answers that had any
	return func(user, action, parameters string) (int, string) {
		body := "{" + strings.NewReplacer("HANDLE", message, taskHandle, task).Replace(parameters) + "}"
		req := s.newRequest("POST /", body, "X-Amz-Target", "AmazonSQS."+action, "Content-Type", "application/x-amz-json-1.0")
		sigv4.Sign(req, []byte(body), keys[user][0], keys[user][1], time.Now())
		status, answer := s.do(http.DefaultClient, req)
		message = cmp.Or(regexp.MustCompile(`"ReceiptHandle":"[^"]*"`).FindString(answer), message)
		task = cmp.Or(regexp.MustCompile(`"TaskHandle":"[^"]*"`).FindString(answer), task)
		return status, answer
	}
}

func TestSQSActionsForAnOwnerAMemberAndANeighbour(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	s.createQueue(groupadmin.QueueSpec{Name: "pay.jobs", Partitions: 1})
	const jobs, mail, arn = `"QueueUrl":"pay.jobs"`, `"QueueUrl":"pay.mail"`, "arn:aws:sqs:us-east-1:000000000000:"
	const receive = jobs + `,"WaitTimeSeconds":20,"VisibilityTimeout":600`
	redrive := func(to string) string {
		return fmt.Sprintf(`"Attributes":{"RedrivePolicy":%q}`, `{"maxReceiveCount":3,"deadLetterTargetArn":"`+arn+to+`"}`)
	}
	s.checkRows(s.sqsSender(), []teamRow{
		{"CreateQueue", `"QueueName":"pay.mail"`, forOwner, "pay.mail"},
		{"CreateQueue", `"QueueName":"pay.failed"`, forOwner, "pay.failed"},
		{"CreateQueue", `"QueueName":"outside"`, forNobody, ""},
		{"CreateQueue", `"QueueName":"pay.more.dots"`, "400 - -", "alphanumeric"},
		{"ListQueues", "", forAll, "pay.jobs"},
		{"GetQueueUrl", `"QueueName":"pay.jobs"`, forTheTeam, "pay.jobs"},
		{"GetQueueAttributes", jobs + `,"AttributeNames":["All"]`, forTheTeam, "QueueArn"},
		{"SetQueueAttributes", mail + "," + redrive("pay.failed"), forOwner, ""},
		{"ListDeadLetterSourceQueues", `"QueueUrl":"pay.failed"`, forTheTeam, "pay.mail"},
		{"TagQueue", jobs + `,"Tags":{"a":"canary"}`, forOwner, ""},
		{"ListQueueTags", jobs, forOwner, "canary"},
		{"UntagQueue", jobs + `,"TagKeys":["a"]`, forOwner, ""},
		{"AddPermission", jobs, "400 400 400", ""},
		{"RemovePermission", jobs, "400 400 400", ""},
		{"SendMessage", jobs + `,"MessageBody":"canary"`, forTheTeam, ""},
		{"SendMessageBatch", jobs + `,"Entries":[{"Id":"a","MessageBody":"canary"}]`, forTheTeam, "MessageId"},
		{"ReceiveMessage", receive, forTheTeam, "canary"},
		{"ChangeMessageVisibility", jobs + `,HANDLE,"VisibilityTimeout":500`, forTheTeam, ""},
		{"ChangeMessageVisibilityBatch", jobs + `,"Entries":[{"Id":"a",HANDLE,"VisibilityTimeout":400}]`, forTheTeam, ""},
		{"DeleteMessage", jobs + ",HANDLE", forTheTeam, ""},
		{"DeleteMessageBatch", jobs + `,"Entries":[{"Id":"a",HANDLE}]`, forTheTeam, ""},
		{"PurgeQueue", jobs, forTheTeam, ""},
		{"DeleteQueue", jobs, forOwner, ""},
		{"StartMessageMoveTask", `"SourceArn":"` + arn + `pay.failed","DestinationArn":"` + arn + `ship.parcels"`,
			forNobody, ""},
		{"StartMessageMoveTask", `"SourceArn":"` + arn + `pay.failed"`, "200 - 403", "TaskHandle"},
		{"ListMessageMoveTasks", `"SourceArn":"` + arn + `pay.failed"`, forTheTeam, "pay.failed"},
		{"CancelMessageMoveTask", taskHandle, "- - 403", ""},
	})
}

func TestIcebergRoutesForAnOwnerAMemberAndANeighbour(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	s.createTopic(s.owner, "pay.ledger", map[string]*string{config.IcebergMode: new(config.TableKeyValue)})
	s.produce(&kgo.Record{Topic: "pay.ledger", Value: []byte("canary")})
	send := s.withPasswords("/iceberg/v1", "application/json")
	const table = "/namespaces/ottla/tables/pay.ledger"
	eventually(t, "the table exists", func() (any, bool) {
		_, err := storageadmin.FlushStorage(t.Context(), s.admin, "")
		s.check(err)
		status, answer := send("admin", "GET "+table, "")
		return answer, status == http.StatusOK
	})
	s.checkRows(send, []teamRow{
		{"GET /config", "", forAll, ""},
		{"GET /namespaces", "", forAll, "ottla"},
		{"GET /namespaces/ottla", "", forAll, ""},
		{"HEAD /namespaces/ottla", "", "204 204 204", ""},
		{"GET /namespaces/ottla/tables", "", forAll, "pay.ledger"},
		{"GET " + table, "", forTheTeam, "metadata-location"},
		{"HEAD " + table, "", "204 204 403", ""},
		{"POST " + table + "/metrics", "{}", "204 204 403", ""},
		{"POST " + table, "{}", forNobody, "read-only"},
		{"DELETE " + table, "", forNobody, "read-only"},
	})

	// The catalog's own token stands for its user, with the groups that list the user.
	s.checkRows(func(user, request, _ string) (int, string) {
		_, answer := s.do(http.DefaultClient, s.newRequest("POST /iceberg/v1/oauth/tokens",
			"grant_type=client_credentials&client_secret=pw&client_id="+user, "Content-Type",
			"application/x-www-form-urlencoded"))
		var issued struct {
			Token string `json:"access_token"`
		}
		s.check(json.Unmarshal([]byte(answer), &issued))
		return s.do(http.DefaultClient, s.newRequest(request, "", "Authorization", "Bearer "+issued.Token))
	}, []teamRow{{"GET /iceberg/v1" + table, "", forTheTeam, "metadata-location"}})
}

// Nothing in the metadata names carol: only her token makes her an owner.
func TestATokensGroupMakesItsUserAnOwner(t *testing.T) {
	t.Parallel()
	s := startTeamSite(t)
	s.checkRows(func(_, request, body string) (int, string) {
		return s.do(http.DefaultClient,
			s.newRequest(request, body, "Authorization", "Bearer "+s.token, "Content-Type", "application/json"))
	}, []teamRow{
		{"POST /rest/topics/pay.fresh/records", "1", "200 - -", ""},
		{"GET /rest/topics/pay.orders/records", "", "200 - -", "canary"},
		{"POST /rest/topics/ship.parcels/records", "1", "403 - -", ""},
		{"POST /registry/subjects/com.acme.Order/versions", schemaBody(`"int"`), "200 - -", ""},
		{"PUT /registry/config/com.acme.Order", `{"compatibility":"FULL"}`, "200 - -", ""},
		{"POST /registry/subjects/ship.parcels-value/versions", schemaBody(`"int"`), "403 - -", ""},
		{"GET /metrics", "", "403 - -", ""},
	})

	carol := s.visitConsole(nil).logIn("token=" + url.QueryEscape(s.token))
	carol.expect("/console/team?name=payments", "", http.StatusOK, "pay.orders")
	carol.expect("/console/schema?name=com.acme.Order", "", http.StatusOK, "FULL")
	carol.expect("/console/users/new", "name=pay.app", http.StatusOK, "Created user pay.app")
	carol.expect("/console/topics/new", "name=ship.mine", http.StatusForbidden, "Permission denied")
	carol.expect("/console/nodes", "", http.StatusForbidden, "Permission denied")

	// The broker applies the filter and writes the dead letters with carol's rights, without her connection.
	carol.expect("/console/queues/new", "name=pay.jobs&partitions=1&dead-letters=on&filter=kind%3D%27card%27&confirmed=yes",
		http.StatusOK, "Created the queue")
	for _, kind := range []string{"cash", "card"} {
		s.produce(&kgo.Record{
			Topic: "pay.jobs", Value: []byte(kind), Headers: []kgo.RecordHeader{{Key: "kind", Value: []byte(kind)}},
		})
	}
	same(t, "the dead letter", string(s.rejectOne("pay.jobs").Value), "card")
}
