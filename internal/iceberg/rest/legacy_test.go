package rest

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"ottla/controller/image"
	"ottla/internal/meta/iceberg/state"
)

func TestTheCatalogNamesTheAnnouncedCopyOfALegacyFile(t *testing.T) {
	inFixture(t, func(f *fixture) {
		content := []byte("{}")
		key := fmt.Sprintf("tables/t/metadata/o7-%.8x.metadata.json", sha256.Sum256(content))
		f.table.Main = state.Object{Key: key, Size: 2}
		f.store.Set(f.table.Main.Key, content)
		f.apply(image.TableRecord(f.table))
		f.expect(load, 200, f.table.Main.Key)
		f.store.Set("tables/t/metadata/v7.metadata.json", content)
		f.expect(load, 200, `"s3://b/p/tables/t/metadata/v7.metadata.json"`)
	})
}
