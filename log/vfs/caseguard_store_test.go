package vfs_test

import (
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestTopicsThatDifferInCaseShareNoRecords(t *testing.T) {
	disk := &foldingFS{Mem: vfs.NewMem()}
	var store *log.Store
	start := func() {
		var err error
		store, err = log.OpenStore(log.StoreOptions{FS: disk, Dirs: []string{"/d"}, Logger: slog.New(slog.DiscardHandler)})
		check(t, err, nil)
	}
	open := func(topic string) *log.Log {
		id := protocol.TopicID{topic[0]}
		l, err := store.Open(protocol.TopicPartition{Topic: topic}, id, log.DefaultConfig(), log.NopObserver{})
		check(t, err, nil)
		return l
	}
	// write appends one record durably, which must get the given offset.
	write := func(l *log.Log, want protocol.Offset) error {
		var info log.AppendInfo
		if err := l.Append(oneRecord(), log.AppendOptions{}, &info); err != nil {
			return err
		}
		if info.BaseOffset != want {
			t.Fatalf("%s: offset %d, want %d", l.TopicPartition(), info.BaseOffset, want)
		}
		return l.Flush()
	}

	start()
	second, first := open("orders"), open("Orders")
	check(t, write(first, 0), nil)
	check(t, write(second, 0), kerr.KafkaStorageError)
	check(t, store.Delete(second), nil)
	check(t, write(first, 1), nil)
	check(t, store.Close(), nil)

	start()
	second, first = open("orders"), open("Orders")
	check(t, write(second, 0), vfs.ErrCaseCollision)
	check(t, write(first, 2), nil)
	check(t, store.Delete(first), nil)
	check(t, write(second, 0), nil)
	check(t, store.Close(), nil)
}

func oneRecord() []byte {
	b := batch.NewBuilder()
	b.Add(1000, nil, []byte("value"))
	return b.Build(nil)
}
