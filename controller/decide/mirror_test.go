package decide

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// mirrorBench is three brokers that have handed out 2000 producer ids, with the ordinary topic "own.topic" and
// the mirror "old" of the topic "orders".
type mirrorBench struct {
	*testing.T
	img    *image.Image
	delta  *image.Delta // of the last decision
	env    Env
	orders protocol.TopicID
}

func newMirrorBench(t *testing.T) *mirrorBench {
	b := &mirrorBench{T: t}
	b.img, b.env = withTokenKey(record.LevelOfMirrors,
		record.Of(&record.Cluster{Id: "here"}), record.Of(&record.ProducerIDs{Next: 2000}))
	b.env.NewTopicID = protocol.NewID
	b.apply(&kmsg.CreateTopicsRequest{
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "own.topic", NumPartitions: 1, ReplicationFactor: 1}},
	})
	b.change(mirrorCreation("old", func(*state.Mirror) {}))
	b.change(following("orders", 2, map[string]string{"retention.ms": "5000"}))
	b.orders = b.img.Topic("orders").ID
	return b
}

func mirrorCreation(name string, edit func(*state.Mirror)) state.Change {
	m := &state.Mirror{SourceClusterID: "there", Source: state.Source{
		Brokers: []string{"a:1", "b:1"}, Properties: map[string]string{"sasl.password": "secret"},
	}}
	edit(m)
	return state.Change{Mirror: name, Create: m}
}

func following(name string, partitions int32, configs map[string]string) state.Change {
	return state.Change{Topics: []state.SourceTopic{
		{Name: name, SourceID: protocol.ID{1}, Partitions: partitions, Configs: configs},
	}}
}

func requestOfOld(c state.Change) kmsg.Request {
	if c.Mirror == "" {
		c.Mirror = "old"
	}
	return MirrorRequest(c)
}

func (b *mirrorBench) decide(req kmsg.Request) (Outcome, error) {
	b.env.At = b.img.Offset() + 1
	return Decide(b.env, b.img, time.Unix(7, 0), protocol.Itself, req)
}

// apply also checks that the old image stays as it is, and that Diff and a snapshot agree with the records.
func (b *mirrorBench) apply(req kmsg.Request) kmsg.Response {
	b.Helper()
	old, hash := b.img, b.img.Hash()
	o, err := b.decide(req)
	if err == nil {
		b.img, b.delta, err = old.ApplyList(b.env.At, 1, record.Encode(o.Records))
	}
	if err != nil {
		b.Fatal(err)
	}
	loaded := image.Empty()
	for r := range b.img.Snapshot() {
		loaded, _ = loaded.Apply(b.env.At, 1, []*record.Record{r})
	}
	switch diff := image.Diff(old, b.img); {
	case old.Hash() != hash:
		b.Fatal("the old image has changed")
	case !reflect.DeepEqual(diff, b.delta):
		b.Fatalf("Diff gives %+v, but Apply %+v", diff, b.delta)
	case !image.Diff(b.img, loaded).Empty() || loaded.Hash() != b.img.Hash():
		b.Fatal("a snapshot gives another image")
	}
	return o.Reply
}

// change applies c, and checks that repeating it writes nothing.
func (b *mirrorBench) change(c state.Change) {
	b.Helper()
	b.apply(requestOfOld(c))
	b.ignores(c)
}

func (b *mirrorBench) ignores(c state.Change) {
	b.Helper()
	if o, err := b.decide(requestOfOld(c)); err != nil || len(o.Records) > 0 {
		b.Fatalf("got %v and %v, want no change", o.Records, err)
	}
}

func (b *mirrorBench) refuses(c state.Change, want string) {
	b.Helper()
	if _, err := b.decide(requestOfOld(c)); err == nil || !strings.Contains(*protocol.ErrorMessage(err), want) {
		b.Errorf("got %v, want a refusal with %q", err, want)
	}
}

func (b *mirrorBench) transition(to state.Phase, ends ...state.End) state.Change {
	version := b.img.MirroredTopic(b.orders).Version
	return state.Change{Transitions: []state.Transition{{Topic: b.orders, Version: version, To: to, Ends: ends}}}
}

func (b *mirrorBench) promote() {
	b.change(b.transition(state.Promoting))
	b.change(b.transition(state.Promoted, state.End{}, state.End{}))
}

func TestBadChangesOfMirrorsAreRefused(t *testing.T) {
	b := newMirrorBench(t)
	type mirror = state.Mirror
	unchanged := func(*mirror) {}
	both := func(x, y string) state.Change {
		return state.Change{Topics: []state.SourceTopic{{Name: x, Partitions: 1}, {Name: y, Partitions: 1}}}
	}
	for want, c := range map[string]state.Change{
		"mirror's name": mirrorCreation("a b", unchanged),
		"1 to 64":       mirrorCreation(strings.Repeat("n", 65), unchanged),
		"mirror itself": mirrorCreation("m", func(m *mirror) { m.SourceClusterID = "here" }),
		"addresses":     mirrorCreation("m", func(m *mirror) { m.Source.Brokers = nil }),
		"properties":    mirrorCreation("m", func(m *mirror) { m.Source.Properties["k"] = strings.Repeat("v", 1<<20) }),
		"pattern":       mirrorCreation("m", func(m *mirror) { m.Settings.Groups = "(" }),

		"old already exists": {ID: protocol.ID{9}, Create: mirrorCreation("", unchanged).Create},
		"belongs to third":   {Alter: &state.Alteration{SourceClusterID: "third"}},
		"cannot be negative": {Alter: &state.Alteration{Settings: &state.Settings{BytesPerSecond: -1}}},
		"has been deleted":   {ID: protocol.ID{9}, Phase: state.Forwarding},
		"one thing":          {Phase: state.Forwarding, Delete: &state.Deletion{}},
		"cannot have":        {Phase: state.Promoting},
		"is not promoted":    {Phase: state.Promoted},
		"Promote it":         {Delete: &state.Deletion{}},
		"no longer has":      {Transitions: []state.Transition{{To: state.Forwarding}}},
		"without a reason":   {Stops: []state.Stop{{}}},

		"'own.topic' already exists": both("fine", "own.topic"),
		"existing topic: own.topic":  both("fine", "own_topic"),
		"existing topic: a.b":        both("a.b", "a_b"),
		"twice":                      both("a", "a"),
		"internal topic":             both("a", "__consumer_offsets"),
		"without partitions":         following("a", -1, nil),
		"a cannot be mirrored: Exc":  following("a", 1<<30, nil),
		"orders cannot be mirrored":  following("orders", 1<<30, nil),
		"retention.ms":               following("orders", 2, map[string]string{"retention.ms": "soon"}),
		"cannot take min.insync":     following("orders", 2, map[string]string{image.MinISRConfig: "1"}),
	} {
		b.refuses(c, want)
	}
	b.env.Static = map[string]string{"ottla.partitions.max": "4", "delete.topic.enable": "false"}
	b.refuses(both("a", "b"), "ottla.partitions.max")
	b.refuses(state.Change{Delete: &state.Deletion{Topics: true}}, "delete.topic.enable")
	for n := 1; n < maxMirrors; n++ {
		b.change(mirrorCreation(fmt.Sprint(n), unchanged))
	}
	b.refuses(mirrorCreation("m", unchanged), "maximum of 16")
	b.img, _ = withTokenKey(record.LevelOfMirrors - 1)
	b.refuses(mirrorCreation("m", unchanged), "A mirror")
}

func TestAlteringAMirrorReplacesItsSourceAndSettings(t *testing.T) {
	b := newMirrorBench(t)
	b.change(state.Change{Phase: state.Forwarding})
	want := *b.img.Mirror("old")
	want.Settings = state.Settings{Topics: "o.*", ExcludeTopics: "ox", Groups: "g", SkipACLs: true, BytesPerSecond: 5}
	for _, properties := range []map[string]string{{"sasl.password": "new", "empty": ""}, nil} {
		want.Source = state.Source{Brokers: []string{"c:1"}, Properties: properties}
		b.change(state.Change{Alter: &state.Alteration{Settings: &want.Settings}})
		b.change(state.Change{Alter: &state.Alteration{Source: &want.Source}})
		if got := *b.img.Mirror("old"); !reflect.DeepEqual(got, want) || !b.delta.Mirrors {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	b.ignores(following("ox", 1, nil))
	b.change(following("other", 1, nil))
	if got := b.img.MirroredTopic(b.img.Topic("other").ID).Phase; got != state.Forwarding {
		t.Errorf("a new topic is %s", got)
	}
	b.change(b.transition(state.Promoting))
	alteration, force := state.Change{Alter: &state.Alteration{Settings: &state.Settings{}}}, b.transition(state.Promoting)
	b.refuses(alteration, "orders is being promoted")
	force.Transitions[0].Force = true
	b.change(force)
	b.change(alteration)
	b.refuses(state.Change{Delete: &state.Deletion{Topics: true}}, "orders is being promoted")
}

func TestOnlyTheMirrorChangesWhatItFollows(t *testing.T) {
	b := newMirrorBench(t)
	set := func(name, value string) *string {
		return b.apply(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorMessage
	}
	grow := func() *string {
		req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 9}}}
		return b.apply(req).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorMessage
	}
	for n, refusal := range []*string{set("retention.ms", "1"), grow()} {
		if refusal == nil || !strings.Contains(*refusal, "mirror old") {
			t.Errorf("change %d is not refused in the mirror's name", n)
		}
	}
	if set("retention.ms", "5000") != nil || set(image.MinISRConfig, "2") != nil {
		t.Error("an unchanged or a local config is refused")
	}
	b.change(following("orders", 3, map[string]string{"cleanup.policy": "compact"}))
	configs, partitions := b.img.Config(config.Topic, "orders"), b.img.Topic("orders").Partitions
	if !maps.Equal(configs, map[string]string{"cleanup.policy": "compact", image.MinISRConfig: "2"}) ||
		len(partitions) != 3 || len(partitions[2].Replicas) != 3 {
		t.Errorf("configs %v, partitions %v", configs, partitions)
	}
	b.ignores(state.Change{Topics: []state.SourceTopic{{Name: "orders", SourceID: protocol.ID{2}, Partitions: 5}}})

	b = newMirrorBench(t)
	b.promote()
	b.ignores(following("orders", 5, nil))
	if set("retention.ms", "1") != nil || grow() != nil {
		t.Error("a promoted topic cannot be changed")
	}
}

func TestAMirroredTopicKeepsItsStopsAndEnds(t *testing.T) {
	b := newMirrorBench(t)
	p := protocol.TopicIDPartition{ID: b.orders, Partition: 1}
	b.change(state.Change{Compactions: []state.Compaction{{Partition: p, Below: 40}}})
	b.change(state.Change{Compactions: []state.Compaction{{Partition: p, Below: 50}}})
	b.ignores(state.Change{Compactions: []state.Compaction{{Partition: p, Below: 45}, {Below: 9}}})
	b.change(state.Change{Stops: []state.Stop{{Partition: p, Reason: "truncated"}}})
	if !b.delta.Mirrors || !slices.Equal(b.delta.Configs, []image.ConfigChange{{Scope: config.Topic, Name: "orders"}}) {
		t.Errorf("delta %+v", b.delta)
	}
	promotion := b.transition(state.Promoting)
	b.refuses(promotion, "orders-1 is stopped: truncated")
	promotion.Transitions[0].Force, promotion.Transitions[0].OffsetsCopiedMs = true, 2
	b.ignores(state.Change{LeftBehind: []state.SourceEnd{{Partition: p, End: 90}, {End: 9}}})
	b.change(promotion)
	b.refuses(b.transition(state.Promoted, state.End{}, state.End{LeaderEpoch: 1}), "leader")
	ends := []state.End{{Offset: 5, SourceEnd: -1}, {Offset: 60, SourceEnd: 70, ContactMs: 3, Aborted: 1}}
	b.change(b.transition(state.Promoted, ends...))
	want := &state.Topic{
		Mirror: "old", Name: "orders", ID: b.orders, SourceID: protocol.ID{1}, Phase: state.Promoted, Forced: true,
		Version: b.img.Offset(), SinceMs: 7000, Stopped: map[int32]string{1: "truncated"}, Ends: ends,
		OffsetsCopiedMs: 2, LeftBehind: map[int32]protocol.Offset{1: 80},
	}
	for _, end := range []protocol.Offset{70, 80, 75} {
		b.change(state.Change{LeftBehind: []state.SourceEnd{{Partition: p, End: end}}})
	}
	if got := b.img.MirroredTopic(b.orders); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	b.change(state.Change{Phase: state.Promoted})
	b.ignores(following("late", 1, nil))
}

func TestAMirrorCopiesADeletedTopicAgainUnlessItWasPromoted(t *testing.T) {
	b := newMirrorBench(t)
	b.apply(&kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}})
	b.change(following("orders", 2, nil))
	b.orders = b.img.Topic("orders").ID
	b.promote()
	b.apply(&kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}})
	b.ignores(following("orders", 2, nil))
}

func TestDeletingAMirrorKeepsPromotedTopicsAndTheirRefusalOfRetiredIDs(t *testing.T) {
	b := newMirrorBench(t)
	b.promote()
	b.change(following("unpromoted", 1, nil))
	b.change(state.Change{Delete: &state.Deletion{Topics: true}})
	if b.img.Topic("unpromoted") != nil || b.img.MirroredTopic(b.orders) != nil || len(b.img.Mirrors()) > 0 {
		t.Error("a part of the mirror is left")
	}
	next := b.img.NextProducerID()
	b.change(mirrorCreation("second", func(*state.Mirror) {}))
	if next < 1<<48 || next >= 1<<53 || b.img.NextProducerID() != next {
		t.Errorf("the next producer id is %d, and %d after a second mirror", next, b.img.NextProducerID())
	}
	for id, retired := range map[protocol.ProducerID]bool{-1: false, 0: true, 1999: true, 2000: false, next: false} {
		if err := b.img.CheckProducerID(b.orders, id); errors.Is(err, kerr.InvalidRecord) != retired {
			t.Errorf("id %d: %v", id, err)
		}
		if err := b.img.CheckProducerID(b.img.Topic("own.topic").ID, id); err != nil {
			t.Errorf("id %d in an ordinary topic: %v", id, err)
		}
	}
}

func TestAMirrorRemovesOnlyItsOwnACLs(t *testing.T) {
	b := newMirrorBench(t)
	var creations []kmsg.CreateACLsRequestCreation
	var all []acl.ACL
	for _, name := range []string{"a-before", "b-after", "c-copied", "d-deleted"} {
		c := kmsg.CreateACLsRequestCreation{
			ResourceType: 2, ResourcePatternType: 3, ResourceName: name,
			Principal: "User:alice", Host: "*", Operation: 3, PermissionType: 3,
		}
		creations, all = append(creations, c), append(all, acl.FromCreation(&c))
	}
	b.apply(&kmsg.CreateACLsRequest{Creations: creations[:1]})
	b.change(state.Change{ACLs: &state.ACLChange{Add: all}})
	b.apply(&kmsg.CreateACLsRequest{Creations: creations[1:2]})
	b.img, _ = b.img.Apply(b.img.Offset()+1, 1, []*record.Record{image.ACLRecord(all[3], true)})
	if owned := slices.Collect(b.img.MirrorACLs("old").All()); !slices.Equal(owned, all[2:3]) {
		t.Errorf("the mirror owns %v", owned)
	}
	b.change(state.Change{ACLs: &state.ACLChange{Remove: all}})
	if left := slices.Collect(b.img.ACLs().All()); !slices.Equal(left, all[:2]) {
		t.Errorf("left are %v", left)
	}
	b.env.Static = map[string]string{config.MaxACLs: "3"}
	b.refuses(state.Change{ACLs: &state.ACLChange{Add: all}}, config.MaxACLs)
}
