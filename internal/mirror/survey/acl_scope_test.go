package survey

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// testView is an empty cluster, and a source with the topics.
func testView(t *testing.T, settings state.Settings, topics ...string) *view {
	selection, err := settings.Selection()
	if err != nil {
		t.Fatal(err)
	}
	cluster := &source.Cluster{Topics: map[string]*source.Topic{}}
	for _, name := range topics {
		cluster.Topics[name] = &source.Topic{Name: name, Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)}
	}
	local := Local{Configs: func(*image.Image) config.Values { return config.Values{} }}
	return newView(&state.Mirror{Settings: settings}, selection, image.Empty(), local, cluster)
}

// parseACLs reads lines such as "allow alice read topic orders". A name that ends in + is a prefix.
func parseACLs(t *testing.T, lines ...string) (acls []acl.ACL) {
	for _, line := range lines {
		w := strings.Fields(line)
		c := kmsg.CreateACLsRequestCreation{Principal: "User:" + w[1], Host: "*"}
		if err := errors.Join(c.PermissionType.UnmarshalText([]byte(w[0])), c.Operation.UnmarshalText([]byte(w[2])),
			c.ResourceType.UnmarshalText([]byte(w[3]))); err != nil {
			t.Fatal(err)
		}
		a := acl.FromCreation(&c)
		if a.Name, a.Type = strings.TrimSuffix(w[4], "+"), acl.Literal; a.Name != w[4] {
			a.Type = acl.Prefixed
		}
		acls = append(acls, a)
	}
	return acls
}

func TestPatternsNarrowTheACLs(t *testing.T) {
	copied := parseACLs(t,
		"allow reader read topic shop.+", "allow reader read group app-1", "allow reader read group ap+",
		"allow writer write topic shop.orders", "allow writer write topic shop.orders.later",
		"allow writer write transactional_id tx+",
		"deny reader read topic shop.cards", "deny * all topic shop.c+", "deny other all topic *")
	others := parseACLs(t,
		"allow other read topic logs", "allow other read topic lo+", "allow other read group app-2",
		"allow reader read group batch", "allow reader read group ba+", "allow reader write transactional_id *",
		"allow writer alter cluster kafka-cluster", "deny reader read topic logs", "deny other read topic shop.cards")
	listed := slices.Concat(copied, others, parseACLs(t, "allow broker cluster_action cluster kafka-cluster"))
	topics := []string{"shop.orders", "shop.cards", "logs"}

	v := testView(t, state.Settings{Topics: `shop\.orders.*`, Groups: "app-.*"}, topics...)
	if got := v.scope(listed).chosen(); !slices.Equal(got, copied) {
		t.Errorf("with patterns: got %q", got)
	}
	if got := testView(t, state.Settings{}, topics...).scope(listed).chosen(); len(got) != len(listed)-2 {
		t.Errorf("without: got %q", got)
	}
}

func TestTheSourcesAdministratorsAreNotCopied(t *testing.T) {
	const on = " cluster kafka-cluster"
	copied := parseACLs(t, "allow app create"+on, "allow monitor describe"+on, "deny intern alter"+on)
	listed := append(parseACLs(t, "allow a all"+on, "allow b alter"+on, "allow c alter_configs"+on), copied...)
	s := testView(t, state.Settings{}).scope(listed)
	parts := parseACLs(t,
		"allow a create"+on, "allow a describe"+on, "allow a describe_configs"+on, "allow a idempotent_write"+on)
	if got := s.chosen(); !slices.Equal(got, slices.Concat(copied[:2], parts, copied[2:])) {
		t.Errorf("got %q", got)
	}
	s.copied = listed // by release 1.0: an upgrade must lock no operator out
	if got := s.revoked(); len(got) > 0 {
		t.Errorf("revoked %q", got)
	}
}

func TestThePartsOfAllOnTheClusterFollowTheSource(t *testing.T) {
	const on = " cluster kafka-cluster"
	listed := parseACLs(t, "allow app all"+on, "allow app create"+on, "deny app describe"+on, "deny intern all"+on)
	parts := parseACLs(t, "allow app describe"+on, "allow app describe_configs"+on, "allow app idempotent_write"+on)
	v := testView(t, state.Settings{})
	s := v.scope(listed)
	chosen := s.chosen()
	if !slices.Equal(chosen, slices.Concat(listed[1:2], parts, listed[2:])) {
		t.Errorf("got %q", chosen)
	}
	report := fmt.Sprint(s.leftOut(sourceACLs{valid: listed}, chosen))
	if !strings.Contains(report, "(1): they would make administrators") {
		t.Errorf("reported %s", report)
	}
	s.copied = chosen
	if got := s.revoked(); len(got) > 0 {
		t.Errorf("revoked %q", got)
	}
	s = v.scope(listed[1:])
	s.copied = chosen
	if got := s.revoked(); !slices.Equal(got, parts) {
		t.Errorf("without All: revoked %q", got)
	}
	if got := testView(t, state.Settings{Topics: "t"}).scope(listed).chosen(); len(got) > 0 {
		t.Errorf("with patterns: got %q", got)
	}
}

func TestANewAllowBringsItsDenyOnAPromotedTopic(t *testing.T) {
	v := testView(t, state.Settings{}, "a", "b")
	v.own["a"] = &state.Topic{Phase: state.Promoted}
	listed := parseACLs(t, "allow alice read topic *", "deny alice read topic a", "deny bob write topic a")
	if got := v.scope(listed).chosen(); !slices.Equal(got, listed[:2]) {
		t.Errorf("got %q", got)
	}
}

func TestALargeChangeOfACLsRestrictsBeforeItOpens(t *testing.T) {
	var acls []acl.ACL
	for i := range aclsPerChange {
		acls = append(acls, parseACLs(t, fmt.Sprint("allow u read topic t", i), fmt.Sprint("deny u read topic t", i))...)
	}
	allows, denies := only(acl.Allow, acls), only(acl.Deny, acls)
	want := []state.ACLChange{{Add: denies}, {Remove: allows}, {Add: allows}, {Remove: denies}}
	if !reflect.DeepEqual(aclChanges(acls, acls), want) {
		t.Error("the changes are in another order")
	}
}

func TestOnlyTheBrokersOwnTopicsAreLeftOut(t *testing.T) {
	copied := []string{"__debezium-heartbeat.db", "_confluent-ksql-x_command_topic", "_schemas", "app-counts-changelog"}
	internal := []string{"__consumer_offsets", protocol.RegistryTopic, "__amazon_msk_canary", "__remote_log_metadata"}
	var got []string
	for _, topic := range testView(t, state.Settings{}, slices.Concat(copied, internal)...).topics {
		got = append(got, topic.Name)
	}
	if !slices.Equal(got, copied) {
		t.Errorf("got %q", got)
	}
}
