package node

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
)

// writePartition gives a log directory the partition events-0, as a broker would.
func writePartition(dir string) error {
	store, err := log.OpenStore(log.StoreOptions{FS: vfs.OS{}, Dirs: []string{dir}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	tp := protocol.TopicPartition{Topic: "events"}
	l, err := store.Open(tp, protocol.NewID(), log.DefaultConfig(), log.NopObserver{})
	if err == nil {
		err = l.ResetTo(1)
	}
	return errors.Join(err, store.Close())
}

func TestPartitionsOfAnUnknownClusterAreRefusedAtEveryStart(t *testing.T) {
	own, added := t.TempDir(), t.TempDir()
	mustClose(t, mustStart(t, Config{Data: own}))
	if err := writePartition(added); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n, err := Start(t.Context(), quietly(Config{Properties: map[string]string{"log.dirs": own + "," + added}}))
		if err == nil {
			mustClose(t, n)
		}
		if err == nil || !strings.Contains(err.Error(), "another cluster's") {
			t.Fatalf("the start ends with %v", err)
		}
	}
}
