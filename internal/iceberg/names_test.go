package iceberg

import (
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"ottla/controller/record"
	"ottla/log/batch"
	"ottla/protocol/config"
)

func (w *world) expectMetadataNames(pattern string) {
	w.Helper()
	_, pointer, _ := w.committed()
	allowed := regexp.MustCompile(`^(v\d+|` + pattern + `)\.metadata\.json$`)
	for _, key := range append(w.memory.Keys(""), pointer.Main.Key, pointer.Side.Key) {
		if (key == "" || strings.HasSuffix(key, ".metadata.json")) && !allowed.MatchString(path.Base(key)) {
			w.Errorf("%q is not named %s", key, pattern)
		}
	}
}

func TestAnIdleTableGetsTheSpecificationsNamesWhenTheUpgradeIsFinalized(t *testing.T) {
	for _, mode := range []string{config.TableKeyValue, config.TableDisabled} {
		synctest.Test(t, func(t *testing.T) {
			w, b := newWorldAt(t, 0, record.LevelOfTables), batch.NewBuilder()
			w.deleteDelayMs.Store(3_600_000)
			b.Add(0, nil, []byte("good"))
			w.append(0, 0, b, true, nil)
			w.append(1, 0, b, true, func(whole []byte) { whole[batch.HeaderSize] = 0x7e }) // for the side table
			w.settle()
			w.setMode(mode)
			w.settle()
			w.expectMetadataNames(`o\d+-[0-9a-f]+`)

			w.setLevel(record.LevelOfCustody)
			w.settle()
			w.expectMetadataNames(`\d{5}-[0-9a-f]+`)
			w.restart(0)
			w.settle()
			if tables, _ := w.service(0).Status("t"); tables[0].Rows != 1 || tables[0].Rejected != 1 ||
				tables[0].Commit.Error+tables[0].Maintenance.Error != "" {
				t.Errorf("the status is %+v", tables)
			}
		})
	}
}
