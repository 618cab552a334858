//go:build tables

package tables

import (
	"bytes"
	"strings"
	"testing"

	"ottla/internal/storage/bucket"
)

func verifyFindsDamageWithABrokerDown(t *testing.T, c *cluster) {
	c.form(3)
	c.create("t", 3, keyValueMode, keepForever)
	c.create("rejected", 3, schemaMode, keepForever)
	for _, topic := range []string{"t", "rejected"} {
		c.produce(c.client(), batch(topic, 1, 1, "plain", day(0))...)
		c.flush(topic)
	}
	if got := c.Ottla("storage", "verify", "--deep"); !strings.Contains(got, "verified 2 objects") {
		t.Errorf("each file must count once:\n%s", got)
	}

	store, err := bucket.Open(c.store.Config(t.Name()))
	need(t, err)
	var files []bucket.Info
	need(t, store.List(patient(t), "tables/", func(file bucket.Info) error {
		if strings.HasSuffix(file.Key, ".parquet") {
			files = append(files, file)
		}
		return nil
	}))
	missing, corrupt := files[0], files[1]
	need(t, store.Delete(patient(t), []string{missing.Key}))
	need(t, store.Put(patient(t), corrupt.Key, bytes.NewReader(make([]byte, corrupt.Size)), corrupt.Size))
	c.Nodes[0].Kill()
	for depth, key := range map[string]string{"--deep=false": missing.Key, "--deep": corrupt.Key} {
		if err := c.Try("storage", "verify", depth).Err; err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s must name %s: %v", depth, key, err)
		}
	}
}
