package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/apply"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/marker"
	"ottla/internal/meta/team"
	"ottla/log/vfs"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// teamSite is a node with the team payments (prefix pay.), the team shipping (prefix ship.) and these users:
//
//   - owner is in the listed group payments, which owns the team payments;
//   - member is in the group pay.devs, which may read and write topic/pay.* and read group/pay.*;
//   - neighbour owns the team shipping.
//
// All content of the team payments, such as a record or a schema, has the word "canary" in it.
type teamSite struct {
	*httpNode
	admin, owner *kgo.Client
	token        string // of carol, whose claim has the group payments
}

// teamUsers are in the order of the columns of a teamRow.
var teamUsers = []string{"owner", "member", "neighbour"}

func startTeamSite(t *testing.T) *teamSite {
	oauth, token := tokenIssuer(t, "carol", "staff", "payments")
	properties := map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": sasl.PlainModule + " required username=admin password=pw " +
			"user_admin=pw user_owner=pw user_member=pw user_neighbour=pw;",
		config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: "User:admin",
		"ottla.pprof": "true", "ottla.ballast.bytes": "0", "group.initial.rebalance.delay.ms": "0", "num.partitions": "1",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		marker.BackupEnable: "true",
	}
	maps.Copy(properties, oauth)
	n := startNode(t, ottla.Config{
		Data: "/data", FS: vfs.NewMem(), Storage: tableStoreURL, HTTP: "127.0.0.1:0", Properties: properties,
	})
	s := &teamSite{httpNode: &httpNode{Node: n.Node, t: t}, token: token}
	s.admin, s.owner = s.client("admin"), s.client("owner")
	for _, created := range []team.Team{
		{Name: "payments", Prefix: "pay.", SubjectPrefixes: []string{"com.acme.", "acme/"},
			Owners: []string{"Group:payments"}},
		{Name: "shipping", Prefix: "ship.", Owners: []string{"User:neighbour"}},
	} {
		s.check(accessadmin.ChangeTeam(t.Context(), s.admin, team.TeamChange{To: &created}))
	}
	s.check(accessadmin.ChangeUserGroup(t.Context(), s.admin, team.GroupChange{Name: "payments", Add: []string{"owner"}}))
	s.check(accessadmin.ChangeUserGroup(t.Context(), s.owner,
		team.GroupChange{Name: "pay.devs", Add: []string{"member", "pay.worker"}}))
	for resource, operations := range map[string]string{"topic/pay.*": "read,write", "group/pay.*": "read"} {
		acls, err := accessadmin.ParseACLs("Group:pay.devs", operations, []string{resource}, "*", kmsg.ACLPermissionTypeAllow)
		s.check(err)
		_, _, err = accessadmin.AddACLs(t.Context(), s.owner, acls)
		s.check(err)
	}
	s.createTopic(s.owner, "pay.orders", nil)
	s.createTopic(s.client("neighbour"), "ship.parcels", nil)
	s.produce(&kgo.Record{Topic: "pay.orders", Key: []byte("canary"), Value: []byte(`{"canary":1}`)})
	return s
}

func (s *teamSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *teamSite) client(user string, opts ...kgo.Opt) *kgo.Client {
	return (&node{}).client(s.t, append(opts,
		kgo.SeedBrokers(s.Addr().String()), kgo.SASL(plain.Auth{User: user, Pass: "pw"}.AsMechanism()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))...)
}

func (s *teamSite) createTopic(by *kgo.Client, name string, configs map[string]*string) kadm.TopicID {
	s.t.Helper()
	created, err := kadm.NewClient(by).CreateTopic(s.t.Context(), 1, 1, configs, name)
	s.check(err)
	return created.ID
}

func (s *teamSite) produce(records ...*kgo.Record) {
	s.t.Helper()
	s.check(s.owner.ProduceSync(s.t.Context(), records...).FirstErr())
}

func (s *teamSite) createQueue(spec groupadmin.QueueSpec) {
	s.t.Helper()
	_, err := groupadmin.CreateQueue(s.t.Context(), s.owner, spec)
	s.check(err)
}

func (s *teamSite) pollOne(cl *kgo.Client) *kgo.Record {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	fetched := cl.PollRecords(ctx, 1)
	s.check(fetched.Err())
	return fetched.Records()[0]
}

// rejectOne has the member reject the next record of a queue, and returns the dead letter.
func (s *teamSite) rejectOne(queue string) *kgo.Record {
	s.t.Helper()
	worker := s.client("member", kgo.ShareGroup(queue), kgo.ConsumeTopics(queue))
	defer worker.Close()
	s.pollOne(worker).Ack(kgo.AckReject)
	s.check(worker.FlushAcks(s.t.Context()))
	reader := s.client("owner", kgo.ConsumeTopics(team.DeadLetterPrefix+queue))
	defer reader.Close()
	return s.pollOne(reader)
}

// state describes all that a request could change: what an export has, the logs' offsets and the groups' offsets.
func (s *teamSite) state() string {
	s.t.Helper()
	ctx, adm := s.t.Context(), kadm.NewClient(s.admin)
	exported, _, err := apply.Export(ctx, s.admin, "")
	s.check(err)
	starts, err := adm.ListStartOffsets(ctx, "pay.orders")
	s.check(err)
	ends, err := adm.ListEndOffsets(ctx, "pay.orders", "pay.jobs")
	s.check(err)
	committed, err := adm.FetchOffsets(ctx, "pay.billing")
	s.check(err)
	return fmt.Sprintf("%s\nstarts %v\nends %v\ncommitted %v", exported, starts, ends, committed)
}

// teamRow is a request "METHOD PATH" with its body, and the status that each of teamUsers gets, or "-" for a user who
// does not send it. The owner's answer must have the text.
type teamRow struct{ request, body, statuses, text string }

// sender sends a request as one of teamUsers.
type sender func(user, request, body string) (status int, answer string)

// ofPayments matches what a neighbour must not learn.
var ofPayments = regexp.MustCompile(`(pay|com\.acme)\.[A-Za-z]+|acme/[a-z]+|payments|canary`)

// checkRows sends each request as the neighbour, the member and the owner, in that order. No request of the neighbour
// and no refused one may change anything.
func (s *teamSite) checkRows(send sender, rows []teamRow) {
	s.t.Helper()
	var before string     // the state before the first of harmless
	var harmless []string // the requests since the last one that may change something
	verify := func() {
		if len(harmless) == 0 {
			return
		}
		if after := s.state(); after != before {
			s.t.Errorf("one of %q has changed the state from\n%s\nto\n%s", harmless, before, after)
		}
		harmless = nil
	}
	for _, row := range rows {
		isRead := strings.HasPrefix(row.request, "GET ") || strings.HasPrefix(row.request, "HEAD ")
		for column, user := range slices.Backward(teamUsers) {
			want, err := strconv.Atoi(strings.Fields(row.statuses)[column])
			switch {
			case err != nil:
				continue
			case isRead:
			case user != "neighbour" && want < http.StatusBadRequest:
				verify()
			default:
				if len(harmless) == 0 {
					before = s.state()
				}
				harmless = append(harmless, user+": "+row.request)
			}
			status, answer := send(user, row.request, row.body)
			if status != want || user == "owner" && !strings.Contains(answer, row.text) {
				s.t.Errorf("%s: %s: status %d, want %d and, for the owner, %q: %.400s",
					user, row.request, status, want, row.text, visibleText(answer))
			}
			if user == "neighbour" {
				s.checkTellsNothing(row, answer)
			}
		}
	}
	verify()
}

// checkTellsNothing allows an answer to repeat only those names of the team payments that the request had.
func (s *teamSite) checkTellsNothing(row teamRow, answer string) {
	s.t.Helper()
	sent := strings.ReplaceAll(row.request+row.body, "%2F", "/")
	for _, name := range ofPayments.FindAllString(answer, -1) {
		if !strings.Contains(sent, name) {
			s.t.Errorf("%s shows %q to the neighbour: %.400s", row.request, name, visibleText(answer))
			return
		}
	}
}

var htmlTags = regexp.MustCompile(`(?s)^.*<main|<[^>]*>`)

func visibleText(page string) string {
	return strings.Join(strings.Fields(htmlTags.ReplaceAllString(page, " ")), " ")
}

// newRequest takes "METHOD PATH" and pairs of header names and values.
func (s *teamSite) newRequest(request, body string, headers ...string) *http.Request {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.HTTPAddr().String()+path,
		strings.NewReader(body))
	s.check(err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Close = true
	return req
}

func (s *teamSite) do(client *http.Client, req *http.Request) (status int, answer string) {
	s.t.Helper()
	resp, err := client.Do(req)
	s.check(err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	s.check(err)
	return resp.StatusCode, string(body)
}

// withPasswords sends requests below a path with HTTP's basic authentication.
func (s *teamSite) withPasswords(root, contentType string) sender {
	return func(user, request, body string) (int, string) {
		return s.do(http.DefaultClient, s.newRequest(strings.Replace(request, " ", " "+root, 1), body,
			"Authorization", basicAuth(user, "pw"), "Content-Type", contentType))
	}
}
