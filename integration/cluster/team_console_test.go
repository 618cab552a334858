package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/console"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	forNobody  = "403 403 403"
	forOwner   = "200 403 403"
	forTheTeam = "200 200 403"
	// forAll is for a page that shows each user only their own, and for an empty form.
	forAll = "200 200 200"
)

var consoleClusterRows = []teamRow{
	{"GET /", "", forAll, "payments"},
	{"GET health", "", forAll, ""},
	{"GET start", "", forAll, ""},
	{"GET outage", "", forAll, ""},
	{"GET nodes", "", forNobody, ""},
	{"GET node?id=1", "", forNobody, ""},
	{"POST node/drain?id=1", "", forNobody, ""},
	{"POST node/undo?id=1", "", forNobody, ""},
	{"POST node/decommission?id=1", "confirmation=1", forNobody, ""},
	{"GET reassignments", "", forNobody, ""},
	{"POST reassignment/cancel?topic=pay.orders&partition=0", "", forNobody, ""},
	{"GET balance", "", forNobody, ""},
	{"POST balance", "", forNobody, ""},
	{"POST balance/stop", "", "404 404 404", ""}, // stops only what the same user has started
	{"GET mirrors", "", forNobody, ""},
	{"GET mirror?name=old", "", forNobody, ""},
	{"GET storage", "", forNobody, ""},
	{"GET storage/backup", "", forAll, "pay.orders"},
	{"GET configs", "", forNobody, ""},
	{"POST configs?edit=message.max.bytes", "value=2000000", forNobody, ""},
	{"GET clients", "", forNobody, ""},
	{"GET quotas", "", "200 403 200", "pay.worker"},
	{"GET quota", "", forAll, ""},
	{"POST quota", "entity=user&user=pay.app&producer_byte_rate=1000000", forNobody, ""},
	{"POST quota/delete?user=pay.worker", "", "403 403 404", ""},
	{"POST schema/level", "level=NONE", forNobody, ""},
}

const devsReadOrders = "principal=Group:pay.devs&permission=ALLOW&type=TOPIC&name=pay.&pattern=PREFIXED&host=*&operation=READ"

// The status 409 says that a topic in the trash does not exist as far as the visitor can see.
var consoleAccessRows = []teamRow{
	{"GET teams", "", forAll, "payments"},
	{"GET team?name=payments", "", "200 404 404", "pay.orders"},
	{"GET team?name=shipping", "", "404 404 200", ""},
	{"GET users/new", "", forAll, ""},
	{"POST users/new", "name=pay.app&password=long-enough", forOwner, "Created user pay.app"},
	{"POST users/new", "name=outside&password=long-enough", forNobody, ""},
	{"GET users", "", "200 403 200", "pay.app"},
	{"GET user/password?name=pay.app", "", forAll, ""},
	{"POST user/password?name=pay.app", "password=another-one", forOwner, "Changed the password"},
	{"POST user/password?name=outsider", "password=another-one", forNobody, ""},
	{"POST user/delete?name=outsider", "", forNobody, ""},
	{"POST user/delete?name=pay.app", "", forOwner, "Deleted user"},
	{"GET acls", "", "200 403 200", "Group:pay.devs"},
	{"GET acls/new", "", forAll, ""},
	{"POST acls/new", "principal=bob&permission=allow&operation=read&type=topic&name=pay.orders", forOwner, "Added 1 ACL"},
	{"POST acls/new", "principal=owner&permission=allow&operation=read&type=topic&name=pa*", forNobody, ""},
	{"POST acls/new", "principal=owner&permission=allow&operation=alter&type=cluster", forNobody, ""},
	{"POST acl/delete?" + devsReadOrders, "", forOwner, "Deleted the ACL"},
}

var consoleTopicRows = []teamRow{
	{"GET topics", "", forAll, "pay.orders"},
	{"GET topics?internal=1", "", forAll, "pay.orders"},
	{"GET topics/new", "", forAll, ""},
	{"POST topics/new", "name=pay.fresh", forOwner, "Created topic pay.fresh"},
	{"POST topics/new", "name=outside", forNobody, ""},
	{"GET topic?name=pay.orders", "", forTheTeam, ""},
	{"GET topic?name=ship.parcels", "", "403 403 200", ""},
	{"GET topic/charts?name=pay.orders", "", forTheTeam, ""},
	{"GET topic/consumers?name=pay.orders", "", forTheTeam, "pay.billing"},
	{"GET topic/records?name=pay.orders&from=oldest", "", forTheTeam, "canary"},
	{"GET topic/records/download?name=pay.orders&from=oldest", "", forTheTeam, "canary"},
	{"GET topic/records/copy?name=pay.orders&q=canary", "", forTheTeam, ""},
	{"POST topic/records/copy?name=pay.orders&q=canary", "target=outside", forNobody, ""},
	{"POST topic/records/copy?name=pay.orders&q=canary", "target=pay.found", forOwner, ""},
	{"GET topic/record?name=pay.orders&partition=0&offset=0", "", forTheTeam, "canary"},
	{"GET topic/record/download?name=pay.orders&partition=0&offset=0", "", forTheTeam, "canary"},
	{"GET topic/table?name=pay.orders", "", forOwner, ""},
	{"GET topic/table/infer?name=pay.orders", "", forTheTeam, "canary"},
	{"GET topic/produce?name=pay.orders", "", forTheTeam, ""},
	{"POST topic/produce?name=pay.orders", "value=x", forTheTeam, "offset 2"},
	{"GET topic/config?name=pay.orders", "", forOwner, "retention.ms"},
	{"POST topic/config?name=pay.orders&edit=segment.ms", "value=86400000", forOwner, "segment.ms"},
	{"POST topic/partitions?name=pay.fresh", "total=2", forOwner, "2 partitions"},
	{"GET topic/trim?name=pay.orders", "", forTheTeam, ""},
	{"POST topic/trim?name=pay.orders", "trims=0+0+1&confirmation=pay.orders", forOwner, "Deleted 1 record"},
	{"GET topic/replication?name=pay.orders", "", forTheTeam, ""},
	{"POST topic/replication?name=pay.orders&factor=1", "", forNobody, ""},
	{"POST topic/delete?name=pay.fresh", "confirmation=pay.fresh", forOwner, "pay.fresh"},
	{"GET trash", "", forAll, "pay.gone"},
	{"GET trash/restore?name=pay.back&id=BACK", "", "200 200 409", ""},
	{"POST trash/restore?name=pay.back&id=BACK", "as=ship.stolen&wider=1", "403 403 409", ""},
	{"POST trash/restore?name=pay.back&id=BACK", "", "200 403 409", "Restored topic pay.back"},
	{"POST trash/purge?name=pay.gone&id=GONE", "confirmation=pay.gone", "200 403 409", "Purged topic"},
}

var consoleGroupRows = []teamRow{
	{"GET groups", "", forAll, "pay.billing"},
	{"GET group?name=pay.billing", "", forTheTeam, "pay.orders"},
	{"GET group/charts?name=pay.billing", "", forTheTeam, ""},
	{"GET group/members?name=pay.billing", "", forTheTeam, ""},
	{"GET group/configs?name=pay.billing", "", forOwner, ""},
	{"POST group/configs?name=pay.billing", "consumer.session.timeout.ms=50000", forOwner, "Saved 1 config"},
	{"GET group/reset?name=pay.billing&to=end", "", forTheTeam, ""},
	{"POST group/reset?name=pay.billing", "offsets=pay.orders+0+1", forTheTeam, "Reset the offsets"},
	{"GET group/skip?name=pay.billing&topic=pay.orders&partition=0&offset=1", "", forTheTeam, "Offset of the record"},
	// The member asks before the owner, and a record is skipped only once.
	{"POST group/skip?name=pay.billing&topic=pay.orders&partition=0", "offset=1", "409 200 403", "already past"},
	{"POST group/delete?name=pay.billing", "", forOwner, "Deleted group"},

	{"GET queues", "", forAll, "pay.jobs"},
	{"GET queues/new", "", forAll, ""},
	{"POST queues/new", "name=pay.mail", forOwner, "Created the queue"},
	{"POST queues/new", "name=outside", forNobody, ""},
	{"POST queues/new", "name=ship.spy&topic=pay.orders", forNobody, ""},
	{"POST queue/dead-letter-topic?name=pay.mail", "", forOwner, "dlq.pay.mail"},
	{"GET queue?name=pay.jobs", "", forTheTeam, ""},
	{"GET queue/charts?name=pay.jobs", "", forTheTeam, ""},
	{"GET queue/members?name=pay.jobs", "", forTheTeam, ""},
	{"GET queue/explain?name=pay.jobs&partition=0&offset=0", "", forTheTeam, ""},
	{"POST queue/unblock?name=pay.jobs&partition=0&offset=0", "retry=1", "409 409 403", ""}, // no key is blocked
	{"GET queue/configs?name=pay.jobs", "", forOwner, ""},
	{"POST queue/configs?name=pay.jobs", "share.delivery.count.limit=4", forOwner, "Saved 1 config"},
	{"GET queue/dead-letters?name=pay.jobs", "", forTheTeam, "canary"},
	{"POST queue/delete?name=pay.mail", "", forOwner, "Deleted queue"},

	{"GET transactions", "", forAll, "pay.tx"},
	{"GET transaction?id=pay.tx", "", forOwner, "pay.ledger"},
	{"GET transactions/hanging", "", forAll, ""},
	{"POST transactions/hanging/abort?topic=pay.ledger&partition=0&offset=0", "", "422 422 502", "not hanging"},
	{"POST transaction/abort?id=pay.tx", "", forOwner, "Aborted the transaction"},
}

// consoleRedriveRows come last, because a redrive goes on after its request.
var consoleRedriveRows = []teamRow{
	{"POST queue/dead-letters?name=pay.jobs", "letter=LETTER", "- 403 403", ""},
	{"POST queue/redrive?name=pay.jobs", "count=1", "- 403 403", ""},
	{"POST queue/dead-letters?name=pay.jobs", "letter=LETTER", "200 - -", ""},
	{"POST queue/redrive?name=pay.jobs", "count=1", "200 - -", ""},
}

func avroRecord(name string, fields ...string) string {
	for i, field := range fields {
		fields[i] = fmt.Sprintf(`{"name":%q,"type":"int","default":0}`, field)
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func schemaForm(subject string, fields ...string) string {
	return "format=AVRO&subject=" + subject + "&schema=" + url.QueryEscape(avroRecord("Order", fields...))
}

var consoleSchemaRows = []teamRow{
	{"GET schemas/new", "", forAll, ""},
	{"POST schemas/new", schemaForm("pay.orders-value", "canary"), forTheTeam, "pay.orders-value"},
	{"POST schemas/check", schemaForm("pay.orders-value", "more"), forTheTeam, ""},
	{"POST schemas/new", schemaForm("pay.orders-value", "canary", "more"), forTheTeam, "pay.orders-value"},
	{"POST schemas/new", schemaForm("outside", "a"), forNobody, ""},
	{"POST schemas/new", schemaForm("com.acme.Order", "canary"), forTheTeam, "com.acme.Order"},
	{"GET schema?name=com.acme.Order", "", forTheTeam, "canary"},
	{"POST schema/level?name=com.acme.Order", "level=FULL", forOwner, "Set the compatibility level"},
	{"GET schemas", "", forAll, "pay.orders-value"},
	{"GET schema?name=pay.orders-value", "", forTheTeam, "canary"},
	{"GET schema/diff?name=pay.orders-value", "", forTheTeam, "canary"},
	{"POST schema/level?name=pay.orders-value", "level=FULL", forOwner, "Set the compatibility level"},
	{"POST schema/delete?name=pay.orders-value", "", forOwner, "Deleted subject"},
}

// consoleRequest completes the path of a row.
func consoleRequest(request string) string {
	if request == "GET /" {
		return request
	}
	return strings.Replace(request, " ", " "+console.Prefix, 1)
}

// fillForConsole gives the team what the pages show, and returns the ids for the placeholders of the rows.
func (s *teamSite) fillForConsole() *strings.Replacer {
	ctx, adm := s.t.Context(), kadm.NewClient(s.owner)
	var position kadm.Offsets
	position.AddOffset("pay.orders", 0, 0, -1)
	s.check(adm.CommitAllOffsets(ctx, "pay.billing", position))

	outsider := kadm.UpsertSCRAM{User: "outsider", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "pw"}
	altered, err := kadm.NewClient(s.admin).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{outsider})
	s.check(errors.Join(err, altered.Error()))
	s.check(accessadmin.AlterQuotas(ctx, s.admin, kadm.ClientQuotaEntity{{Type: "user", Name: new("pay.worker")}},
		[]kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e6}}))
	_, err = storageadmin.FlushStorage(ctx, s.admin, "") // for the page of the backup
	s.check(err)

	trashed := func(name string) string {
		id := s.createTopic(s.owner, name, nil)
		s.produce(&kgo.Record{Topic: name, Value: []byte("canary")})
		_, err := adm.DeleteTopic(ctx, name)
		s.check(err)
		return protocol.TopicID(id).String()
	}
	s.createTopic(s.owner, "pay.ledger", map[string]*string{config.IcebergMode: new(config.TableKeyValue)})
	producer := s.client("owner", kgo.TransactionalID("pay.tx"), kgo.TransactionTimeout(10*time.Minute))
	s.check(producer.BeginTransaction())
	s.check(producer.ProduceSync(ctx, &kgo.Record{Topic: "pay.ledger"}).FirstErr())

	s.createQueue(groupadmin.QueueSpec{Name: "pay.jobs", Partitions: 1})
	s.produce(&kgo.Record{Topic: "pay.jobs", Value: []byte("canary")})
	letter := s.rejectOne("pay.jobs")
	return strings.NewReplacer("BACK", trashed("pay.back"), "GONE", trashed("pay.gone"),
		"LETTER", fmt.Sprint("0.0.", letter.Timestamp.UnixMilli()))
}

func TestEveryConsoleRouteForAnOwnerAMemberAndANeighbour(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(consoleClusterRows, consoleTopicRows, consoleGroupRows, consoleSchemaRows, consoleAccessRows,
		consoleRedriveRows)
	for _, route := range console.Routes() {
		isFor := func(row teamRow) bool { return strings.HasPrefix(consoleRequest(row.request)+"?", route+"?") }
		if !slices.ContainsFunc(rows, isFor) {
			t.Errorf("no row says who may use %s", route)
		}
	}

	s := startTeamSite(t)
	ids := s.fillForConsole()
	browsers := map[string]*http.Client{}
	for _, user := range teamUsers {
		browsers[user] = s.visitConsole(nil).logIn("password=pw&user=" + user).client
	}
	s.checkRows(func(user, request, form string) (int, string) {
		if strings.HasPrefix(request, "POST ") {
			form += "&confirmed=yes"
		}
		status, page := s.do(browsers[user], s.newRequest(ids.Replace(consoleRequest(request)), ids.Replace(form),
			"Content-Type", "application/x-www-form-urlencoded"))
		if strings.Contains(page, loginPage) || strings.Contains(page, `id="confirm"`) {
			t.Errorf("%s: %s has only asked: %.400s", user, request, visibleText(page))
		}
		if user == "member" && strings.Contains(request, "dead-letters") && strings.Contains(page, "canary") {
			t.Errorf("%s shows a dead letter to the member, who has no right on dlq.pay.jobs", request)
		}
		return status, page
	}, rows)
}
