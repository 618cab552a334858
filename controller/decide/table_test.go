package decide

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tableBench is a mirrorBench with an object store.
type tableBench struct{ *mirrorBench }

func newTableBench(t *testing.T) tableBench {
	b := tableBench{newMirrorBench(t)}
	b.expect(b.set(config.Broker, "", config.StorageID, "store"), "")
	return b
}

// expect checks that a refusal contains want, or with "" that there is none.
func (b tableBench) expect(refusal *string, want string) {
	b.Helper()
	if refusal == nil {
		refusal = new("")
	}
	if (*refusal == "") != (want == "") || !strings.Contains(*refusal, want) {
		b.Fatalf("got the refusal %q, want %q", *refusal, want)
	}
}

func (b tableBench) set(scope config.Scope, resource, name, value string) (refusal *string) {
	resp := b.apply(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceType(scope), ResourceName: resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}})
	return resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorMessage
}

func (b tableBench) setMode(topic, mode string) *string {
	return b.set(config.Topic, topic, config.IcebergMode, mode)
}

// create asks for topics with a table mode, and returns the refusal of the last.
func (b tableBench) create(names ...string) *string {
	req := new(kmsg.CreateTopicsRequest)
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: config.IcebergMode, Value: new(config.TableSchema)}},
		})
	}
	return b.apply(req).(*kmsg.CreateTopicsResponse).Topics[len(names)-1].ErrorMessage
}

func (b tableBench) deleteTopic(name string) {
	b.apply(&kmsg.DeleteTopicsRequest{TopicNames: []string{name}})
}

// swap applies c unless it is refused, and checks that repeating it writes nothing.
func (b tableBench) swap(c state.Change) (refusal *string) {
	b.Helper()
	if _, err := b.decide(TableRequest(c)); err != nil {
		return protocol.ErrorMessage(err)
	}
	b.apply(TableRequest(c))
	if o, err := b.decide(TableRequest(c)); err != nil || len(o.Records) > 0 {
		b.Fatalf("the repetition gives %v and %v", o.Records, err)
	}
	return nil
}

func (b tableBench) newTable(topic string) *state.Table {
	b.Helper()
	b.expect(b.create(topic), "")
	t := &state.Table{ID: b.img.Topic(topic).ID, Topic: topic, Directory: "d", Version: 1, Positions: []state.Position{}}
	b.expect(b.swap(state.Change{ID: t.ID, Next: t}), "")
	return t
}

func tableEdit(t *state.Table, edit func(*state.Table)) state.Change {
	c := tableRemoval(t)
	c.Next = new(*t)
	c.Next.Version++
	edit(c.Next)
	return c
}

func tableRemoval(t *state.Table) state.Change {
	return state.Change{ID: t.ID, Directory: t.Directory, Version: t.Version}
}

func markDropped(t *state.Table) { t.Dropped = true }

func TestOnlyOneOfTwoCommitsToATableWins(t *testing.T) {
	b := newTableBench(t)
	first := b.newTable("t")
	won := tableEdit(first, func(t *state.Table) {
		t.Main, t.Side = state.Object{Key: "m", Size: 1}, state.Object{Key: "s", Size: 2}
		t.CreatedMs, t.Skipped, t.Positions = 3, 4, []state.Position{state.Start, {Offset: 5, Epoch: 6}}
	})
	b.expect(b.swap(won), "")
	if got := b.img.TableNamed("t"); !got.Equal(won.Next) || !b.delta.OnlyTables() || b.delta.Empty() {
		t.Fatalf("table %+v, delta %+v", got, b.delta)
	}
	for want, c := range map[string]state.Change{
		"version 2, not 1": tableEdit(first, func(t *state.Table) { t.Main.Key = "other" }),
		"version 2, not 0": {ID: first.ID, Directory: "d", Next: first},
		"current one":      {ID: first.ID, Directory: "earlier", Version: 2},
		"higher version":   tableEdit(won.Next, func(t *state.Table) { t.Version-- }),
		"cannot change":    tableEdit(won.Next, func(t *state.Table) { t.Topic = "u" }),
		"must be dropped":  tableRemoval(won.Next),
		"writes to it":     tableEdit(won.Next, markDropped),
	} {
		b.expect(b.swap(c), want)
	}
}

func TestATableBindsTheStoreUntilItIsRemoved(t *testing.T) {
	b := newTableBench(t)
	first := b.newTable("t")
	b.expect(b.setMode("t", config.TableDisabled), "")
	drop := tableEdit(first, markDropped)
	b.expect(b.swap(drop), "")
	b.expect(b.swap(tableEdit(drop.Next, func(t *state.Table) { t.Dropped = false })), "cannot be undone")
	b.expect(b.set(config.Broker, "", config.StorageID, ""), "has Iceberg tables")
	d := decision{view: b.img}
	err := d.checkBrokerStore(new(kmsg.BrokerRegistrationRequest), new(kmsg.BrokerRegistrationResponse))
	b.expect(protocol.ErrorMessage(err), "must see the object store")

	b.expect(b.swap(tableRemoval(drop.Next)), "")
	late := state.Change{ID: first.ID, Next: first}
	b.expect(b.swap(late), "=disabled")
	b.deleteTopic("t")
	b.expect(b.swap(late), "has been deleted")
	b.expect(b.set(config.Broker, "", config.StorageID, ""), "")
	b.expect(b.create("t"), "the same object store")
}

func TestADeletedTopicsTableGivesUpItsNameForGood(t *testing.T) {
	b := newTableBench(t)
	old := b.newTable("t")
	b.deleteTopic("t")
	taken := b.newTable(fmt.Sprintf("t_deleted_%x", old.ID[:4])).Topic
	next := b.newTable("t")
	if b.img.TableNamed("t").ID != next.ID || !slices.Contains(b.delta.Tables, old.ID) {
		t.Fatalf("table %+v, delta %+v", b.img.TableNamed("t"), b.delta)
	}
	b.expect(b.swap(tableEdit(old, func(*state.Table) {})), "") // its committer has not seen the new name
	b.deleteTopic("t")
	drop := tableEdit(next, markDropped)
	b.expect(b.swap(drop), "")
	b.expect(b.swap(tableRemoval(drop.Next)), "")
	if name := b.img.Table(old.ID).Name(); name != taken+"_2" || b.img.TableNamed("t") != nil {
		t.Errorf("the old table is called %s, and t is %+v", name, b.img.TableNamed("t"))
	}
}

func TestWhichTopicsMayHaveATableMode(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.create("__consumer_offsets"), "internal topic")
	b.expect(b.setMode("orders", "parquet"), "key_value")
	b.expect(b.setMode("orders", config.TableKeyValue), "")
	b.change(following("orders", 2, nil))
	if !b.img.NeedsStore() || b.img.FirstTieredTopic() != "" {
		t.Errorf("the mirrored topic has %v", b.img.Config(config.Topic, "orders"))
	}
	b.env.Static["remote.log.storage.system.enable"] = "false"
	b.expect(b.create("t"), "switches off")
	b.img, _ = withTokenKey(record.LevelOfTables - 1)
	b.expect(b.create("t"), "ottla cluster finalize")
	b.expect(b.swap(state.Change{}), "ottla cluster finalize")
}

func TestTheLimitOnTablesCountsDeletedTopicsAndTheSameRequest(t *testing.T) {
	b := newTableBench(t)
	var records []*record.Record
	for n := range maxTables - 1 {
		records = append(records, image.TableRecord(&state.Table{ID: protocol.NewID(), Topic: fmt.Sprint(n)}))
	}
	b.img, _ = b.img.Apply(b.img.Offset()+1, 1, records)
	b.expect(b.create("last", "more"), "maximum")
	b.expect(b.setMode("orders", config.TableKeyValue), "maximum")
	b.expect(b.setMode("last", config.TableKeyValue), "")
}

func TestFirstRowsAreRefusedIfUpsertsWereSwitchedOnMeanwhile(t *testing.T) {
	b := newTableBench(t)
	level := record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfCustody)})
	b.img, _ = b.img.Apply(b.img.Offset()+1, b.img.Term(), []*record.Record{level})
	rows := tableEdit(b.newTable("t"), func(t *state.Table) { t.Positions = []state.Position{{Offset: 5}} })
	b.expect(b.set(config.Topic, "t", "ottla.iceberg.upsert", "true"), "")
	b.expect(b.swap(rows), "another ottla.iceberg.upsert")
	rows.Next.UpsertMode = config.TableSchema
	b.expect(b.swap(rows), "")
}
