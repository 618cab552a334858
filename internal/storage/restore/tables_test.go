package restore

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/meta/trash"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/journal"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestARestoreKeepsTablesEvenOfDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLostCluster(t, journal.Security{})
		want := &state.Table{ID: protocol.NewID(), Topic: "gone", Version: 3, Main: state.Object{Key: "tables/m", Size: 2}}
		c.store.Set(want.Main.Key, []byte("{}"))
		c.apply(image.TableRecord(want))
		c.flush()
		o := c.options(vfs.NewMem())
		restore(t, o)
		if got := readDirectory(t, o.FS).img.TableNamed("gone"); !got.Equal(want) || len(c.store.Keys("tables/")) != 1 {
			t.Errorf("table %+v with the files %v", got, c.store.Keys("tables/"))
		}
	})
}

// The topic is in the trash at the moment, and the user may have restored it and changed its config since.
func TestADeletedTopicsTableKeepsOnlyARetentionThatHasNotChangedSinceTheMoment(t *testing.T) {
	id, store := protocol.NewID(), buckettest.NewMemory()
	schema, _ := columns.ForMode(typed.Type{}, config.TableKeyValue)
	stored, err := table.New(table.Store{Bucket: store, URL: "s3://b"}, "tables/t").
		Next(t.Context(), table.Change{Version: 1, Schema: &schema, Spec: &datafile.Spec{}})
	check(t, err)
	after := func(img *image.Image, records ...*record.Record) *image.Image {
		img, _ = img.Apply(img.Offset()+1, 1, records)
		return img
	}
	live := after(image.Empty(),
		record.Of(&record.FeatureLevel{Name: record.Feature, Level: int32(record.LevelOfSafeDefaults)}),
		record.Of(&record.Topic{Name: "t", Id: id[:]}), setting(config.Topic, "t", tableconfig.RetentionMs, "1000"),
		image.TableRecord(&state.Table{ID: id, Topic: "t", Directory: "tables/t", Version: 1, Main: stored.Object()}))
	moment := after(live, record.Of(&record.TopicRename{
		TopicId: id[:], Name: trash.HiddenName(id), Trashed: &record.Trashed{Name: "t", DeletedMs: 1},
	}))
	for name, c := range map[string]struct {
		last *image.Image
		want int64
	}{
		"still in the trash": {moment, 1000},
		"purged":             {after(moment, moment.DeletionRecords(moment.TopicByID(id))...), 1000},
		"unset":              {after(live, setting(config.Topic, "t", tableconfig.RetentionMs, "-1")), -1},
		"raised":             {after(live, setting(config.Topic, "t", tableconfig.RetentionMs, "9000")), -1},
	} {
		p := newPlan(Options{Bucket: store, URL: "s3://b"}, 2, nil)
		p.image, p.backup = moment, &backup{moment: &archive.Moment{}, last: &journal.Metadata{Image: c.last}}
		p.deleteTopic(id) // as reviewMoment does
		check(t, p.fitTables(t.Context()))
		warned := strings.Contains(strings.Join(p.report.Warnings, "\n"), "no longer expire")
		if got := p.image.TableRetentionMs(id); got != c.want || warned != (c.want < 0) || p.image.Table(id) == nil {
			t.Errorf("%s: got the retention %d and the warnings %q, want %d", name, got, p.report.Warnings, c.want)
		}
	}
}
