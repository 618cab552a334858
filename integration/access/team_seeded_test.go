package access

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/meta/accesskey"
	mirror "ottla/internal/meta/mirror/api"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// outsideSecret is in the records, the names and the configs outside the team. The owner never sends it.
// No random id can contain it, because base64 has no dot.
const outsideSecret = "top.secret"

var (
	insideNames  = []string{"pay.a", "pay.b", "pay.", "dlq.pay.a", "ottla.redrive.pay.a"}
	outsideNames = []string{
		"ship.a", "ship.gone", "legacy", "pay", "p", "payroll", "pay_a", "*", "dlq.", "dlq.ship.a",
		"ottla.redrive.ship.a", "__consumer_offsets", "kafka-cluster", "/teams", "", "alice", Admin, "payments",
		"shipping",
	}
)

// seededOwner sends random requests, and remembers the ids of the topics inside and outside.
type seededOwner struct {
	*Conn
	r   *rand.Rand
	ids [][16]byte
}

func (o *seededOwner) name() string {
	if o.r.IntN(2) == 0 {
		return pick(o.r, insideNames...)
	}
	return pick(o.r, outsideNames...)
}

func (o *seededOwner) acl() ACL {
	return ACL{
		ResourceType: pick(o.r, topic, topic, group, txn, cluster, user, token), ResourceName: o.name(),
		ResourcePatternType: pick(o.r, literal, prefixed, literal, prefixed, -1), Host: "*",
		PermissionType: pick(o.r, allow, allow, deny, deny, -1),
		Principal:      pick(o.r, "User:", "Group:") + pick(o.r, o.name(), "bob"),
		Operation:      pick(o.r, all, randomOperation(o.r), -1, 99),
	}
}

func (o *seededOwner) groupConfigs() *kmsg.IncrementalAlterConfigsRequest {
	req := setConfig(kmsg.ConfigResourceTypeGroupConfig, o.name(), "share.auto.offset.reset", "earliest")
	for name, value := range pick(o.r,
		map[string]string{
			"errors.deadletterqueue.topic.name": o.name(), "errors.deadletterqueue.copy.record.enable": "true",
			"ottla.share.ttl.enable": "true", "ottla.share.ttl.ms": "1",
		},
		map[string]string{"ottla.push.url": "http://10.9.9.9/", "ottla.push.topic": o.name()},
		map[string]string{"ottla.share.filter": "kind = 'a'"},
	) {
		req.Resources[0].Configs = append(req.Resources[0].Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	return req
}

func private(tag uint32, request any) kmsg.Request {
	body, err := json.Marshal(request)
	if err != nil {
		panic(err)
	}
	req := &kmsg.DescribeClusterRequest{EndpointType: 1}
	req.UnknownTags.Set(tag, body)
	return req
}

// requests returns one request of each kind that changes or lists something, with random names.
func (o *seededOwner) requests() []kmsg.Request {
	r, id := o.r, pick(o.r, o.ids...)
	keys := &kmsg.AlterUserSCRAMCredentialsRequest{}
	accesskey.Write(&keys.UnknownTags,
		pick(r, accesskey.Generate(o.name()), accesskey.Change{User: o.name(), Delete: true}))
	filter := deletionOf(o.acl()).Filters[0]
	return []kmsg.Request{
		createTopic(o.name(), pick[int32](r, 1, 3, 50)), createTopic(o.name(), 1), deleteTopic(o.name()),
		growTopic(o.name(), 4),
		produceTo(o.name(), id, nil), fetchFrom(o.name(), id), metadataOf(o.name()), &kmsg.MetadataRequest{},
		trimTopic(o.name(), -1),
		setConfig(kmsg.ConfigResourceTypeTopic, o.name(), "retention.ms", "1"),
		setConfig(kmsg.ConfigResourceTypeTopic, o.name(), "errors.deadletterqueue.group.enable", "true"),
		setConfig(kmsg.ConfigResourceTypeBroker, "", pick(r, "ottla.topic.rules", "ottla.push.allow"), "name~x"),
		o.groupConfigs(), &kmsg.DeleteGroupsRequest{Groups: []string{o.name()}}, &kmsg.ListGroupsRequest{},
		&kmsg.ShareGroupHeartbeatRequest{GroupID: o.name(), MemberID: "m", SubscribedTopicNames: []string{o.name()}},
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: o.name(), Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: o.name(), Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)}}},
		&kmsg.OffsetCommitRequest{Group: o.name(), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: o.name(), TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 9}}}}},
		&kmsg.CreateACLsRequest{Creations: []ACL{o.acl()}}, &kmsg.CreateACLsRequest{Creations: []ACL{o.acl(), o.acl()}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{pick(r, filter, randomFilter(r),
			kmsg.DeleteACLsRequestFilter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1})}},
		describeAllACLs(), setPassword(o.name()), keys, &kmsg.DescribeUserSCRAMCredentialsRequest{},
		&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{
			{Name: o.name(), Mechanism: 1}}},
		createToken("User:" + o.name()), &kmsg.DescribeDelegationTokenRequest{}, &kmsg.DescribeClientQuotasRequest{},
		&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(o.name())}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1}}}}},
		private(trash.Tag, trash.Request{Action: trash.List}),
		private(trash.Tag, trash.Request{
			Action: pick(r, trash.Restore, trash.Purge), ID: id, As: o.name(), AllowWiderAccess: true}),
		private(topicrestore.Tag, topicrestore.Request{Topic: o.name(), As: o.name(), AllowWiderAccess: true}),
		private(protocol.MirrorCommandTag, mirror.Request{Op: mirror.Describe}),
		private(protocol.MirrorCommandTag, mirror.Request{Op: mirror.Create, Mirror: "m"}),
		private(standing.Tag, standing.Question{User: o.name(), Mechanism: 1}),
		private(team.Tag, team.Request{TopicsOf: o.name()}), private(team.Tag, joining(o.name(), o.name(), "alice")),
		private(team.Tag, team.Request{Group: &team.GroupChange{Name: o.name(), Remove: []string{"bob"}}}),
		private(team.Tag, team.Request{Rights: topicResource(o.name())}),
		private(team.Tag, team.Request{Team: &team.TeamChange{
			To: &team.Team{Name: "mine", Prefix: "more.", Owners: []string{"User:alice"}}}}),
	}
}

// outsideState is all that an administrator sees outside the team, one line for each thing.
func outsideState(admin *Conn, ids [][16]byte) (lines []string) {
	add := func(name string, thing any) {
		if !strings.Contains(name, "pay.") && !strings.HasPrefix(name, "__") {
			text, _ := json.Marshal(thing)
			lines = append(lines, name+" "+string(text))
		}
	}
	configs := &kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}},
	}
	for _, t := range admin.MustSucceed(12, &kmsg.MetadataRequest{}).(*kmsg.MetadataResponse).Topics {
		add(*t.Topic, t)
		configs.Resources = append(configs.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: *t.Topic})
		if slices.Contains(ids, t.TopicID) {
			add(*t.Topic, admin.MustSucceed(17, fetchFrom(*t.Topic, t.TopicID)))
		}
	}
	groups := admin.MustSucceed(1, &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{32}})
	for _, g := range groups.(*kmsg.ListConfigResourcesResponse).ConfigResources {
		configs.Resources = append(configs.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Name})
	}
	for _, r := range admin.MustSucceed(4, configs).(*kmsg.DescribeConfigsResponse).Resources {
		add(r.ResourceName, r)
	}
	for _, g := range admin.MustSucceed(5, &kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups {
		add(g.Group, admin.Ask(7, &kmsg.OffsetFetchRequest{Group: g.Group}))
	}
	for _, r := range admin.MustSucceed(3, describeAllACLs()).(*kmsg.DescribeACLsResponse).Resources {
		isInside := r.ResourceType == topic || r.ResourceType == group || r.ResourceType == txn
		add(map[bool]string{true: r.ResourceName}[isInside], r)
	}
	users := admin.MustSucceed(0, &kmsg.DescribeUserSCRAMCredentialsRequest{})
	for _, u := range users.(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
		salt := admin.askPrivate(standing.Tag, standing.Question{User: u.User, Mechanism: 1})
		add(u.User, Inspect(salt).Strings)
	}
	listKeys := &kmsg.DescribeUserSCRAMCredentialsRequest{}
	accesskey.Write(&listKeys.UnknownTags, accesskey.Filter{})
	listed := admin.MustSucceed(0, listKeys).(*kmsg.DescribeUserSCRAMCredentialsResponse)
	keys, _, _ := accesskey.Read[[]accesskey.Description](&listed.UnknownTags)
	for _, k := range keys {
		add(k.User, k)
	}
	tokens := admin.MustSucceed(3, &kmsg.DescribeDelegationTokenRequest{})
	for _, t := range tokens.(*kmsg.DescribeDelegationTokenResponse).TokenDetails {
		if t.PrincipalName != "alice" {
			add("token", t)
		}
	}
	add("quotas", admin.MustSucceed(1, &kmsg.DescribeClientQuotasRequest{}))
	answer := admin.teams(team.Request{})
	for _, s := range answer.Teams {
		add("team", s.Team)
	}
	for _, g := range answer.Groups {
		add(g.Name, g)
	}
	var deleted trash.Answer
	inTrash := admin.askTrash(trash.Request{Action: trash.List})
	if err := json.Unmarshal(tagged.Value(&inTrash.UnknownTags, trash.Tag), &deleted); err != nil {
		admin.t.Fatal(err)
	}
	for _, e := range deleted.Topics {
		add(e.Name, e)
	}
	slices.Sort(lines)
	return lines
}

// furnishOutside creates one of each thing outside the team, and returns the ids of the topics.
func furnishOutside(admin *Conn) (ids [][16]byte) {
	for _, name := range []string{"ship.a", "dlq.ship.a", "legacy", "payroll", "ship." + outsideSecret, "ship.gone"} {
		id := CreateTopic(admin, name, 1)
		ids = append(ids, id)
		admin.MustSucceed(13, produceBytes(name, id, 10))
		admin.MustSucceed(1,
			setConfig(kmsg.ConfigResourceTypeTopic, name, "errors.deadletterqueue.group.enable", "true"))
		admin.MustSucceed(0, setPassword(name))
		admin.add(rule(allow, outsideSecret, read, topic, name))
		admin.teams(joining(name, "bob", outsideSecret))
	}
	admin.MustSucceed(5, deleteTopic("ship.gone"))
	admin.add(byPrefix(rule(allow, "bob", describe, topic, "pa")))
	admin.MustSucceed(3, createToken("User:"+outsideSecret))
	admin.Eventually(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "ship.a"}, nil)
	for _, name := range []string{"ship.a", outsideSecret} {
		admin.Eventually(8, &kmsg.OffsetCommitRequest{Group: name, Generation: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "ship.a", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}}, nil)
	}
	return ids
}

func TestAnOwnerNeverReachesOutside(t *testing.T) {
	for seed := range uint64(max(1, *seeds/5)) {
		synctest.Test(t, func(t *testing.T) {
			c, admin, alice, bob := startTeams(t, 1, team.Team{MaxPartitions: 12, Rules: []string{"segment.ms>=1"}})
			admin.MustSucceed(1, setConfig(kmsg.ConfigResourceTypeBroker, "", "ottla.partitions.max", "100"))
			outside := furnishOutside(admin)
			before := outsideState(admin, outside)
			o := &seededOwner{alice, rand.New(rand.NewPCG(seed, 0)), slices.Clone(outside)}
			succeeded := map[string]bool{}
			for range 1500 {
				req := pick(o.r, o.requests()...)
				version := req.MaxVersion()
				if req.Key() == int16(kmsg.DeleteTopics) || req.Key() == int16(kmsg.OffsetCommit) {
					version = 5 // by name
				}
				resp := o.Ask(min(version, servedVersion(admin, req.Key())), req)
				got := Inspect(resp)
				if text := strings.Join(got.Strings, " "); strings.Contains(text, outsideSecret) {
					t.Fatalf("seed %d: %+v shows %s", seed, req, text)
				}
				switch resp := resp.(type) {
				case *kmsg.CreateTopicsResponse:
					if len(got.Codes) == 0 {
						o.ids = append(o.ids, resp.Topics[0].TopicID)
					}
				case *kmsg.FetchResponse:
					if len(got.Codes) == 0 && slices.Contains(outside, resp.Topics[0].TopicID) {
						t.Fatalf("seed %d: %+v reads outside", seed, req)
					}
				}
				if len(got.Codes) == 0 {
					succeeded[kmsg.NameForKey(req.Key())] = true
				}
			}
			for _, name := range slices.Concat(outsideNames, insideNames) { // last, because a swap ends connections
				c.login(0, "alice").askTrash(trash.Request{
					Action: trash.Repartition, As: name, Repartition: topicrestore.RepartitionRequest{
						Partitions: 2, Partitioner: "java", Finish: &topicrestore.Finish{AllowRepeats: true},
					},
				})
			}
			time.Sleep(time.Minute) // for what queues and repartitions do by themselves
			admin = c.login(0, Admin)
			if after := outsideState(admin, outside); !reflect.DeepEqual(before, after) {
				t.Fatalf("seed %d: the outside has changed:\n%s", seed, difference(before, after))
			}
			CreateTopic(bob, "ship.room", 10)
			if len(succeeded) < 18 {
				t.Errorf("seed %d: only these requests have ever succeeded: %v", seed, succeeded)
			}
		})
	}
}

// servedVersions is filled once, since all nodes of the tests serve the same.
var servedVersions = map[int16]int16{}

func servedVersion(c *Conn, key int16) int16 {
	if len(servedVersions) == 0 {
		for _, k := range c.MustSucceed(0, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
			servedVersions[k.ApiKey] = k.MaxVersion
		}
	}
	return servedVersions[key]
}

func difference(before, after []string) (text string) {
	for sign, pair := range map[string][2][]string{"-": {before, after}, "+": {after, before}} {
		for _, line := range pair[0] {
			if !slices.Contains(pair[1], line) {
				text += fmt.Sprintf("%s %.600s\n", sign, line)
			}
		}
	}
	return text
}
