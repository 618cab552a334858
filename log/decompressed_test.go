package log

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log/batch"
	"ottla/log/vfs"
)

func TestAMemoryLimitRefusesOnlyClients(t *testing.T) {
	mem.SetLimit(32 << 20)
	defer mem.SetLimit(0)
	for name, c := range map[string]struct {
		origin                      Origin
		valueBytes, maxMessageBytes int
		want                        error
	}{
		"below the limit":         {Client, 2<<20 - 100, 1 << 20, nil},
		"above the limit":         {Client, 2 << 20, 1 << 20, kerr.MessageTooLarge},
		"below max.message.bytes": {Client, 2 << 20, 3 << 20, nil},
		"replicated":              {Replica, 2 << 20, 1 << 20, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, vfs.OS{}, t.TempDir())
			defer s.Close()
			config := DefaultConfig()
			config.MaxMessageBytes = c.maxMessageBytes
			l := openLog(t, s, config, NopObserver{})
			builder := batch.NewBuilder()
			builder.Codec = batch.Zstd
			builder.Add(nowMs(), nil, make([]byte, c.valueBytes))
			b := builder.Build(nil)
			batch.Place(b, 0, 0)
			err := l.Append(b, AppendOptions{Origin: c.origin}, &AppendInfo{})
			if !errors.Is(err, c.want) || (err != nil && !strings.Contains(err.Error(), "memory limit")) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
