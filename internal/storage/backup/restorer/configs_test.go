package restorer

import (
	"maps"
	"strings"
	"testing"

	"ottla/protocol/config"
)

func TestTheCopyKeepsItsRecordsAndStartsNothing(t *testing.T) {
	parse := func(text string) map[string]string {
		configs := map[string]string{}
		for pair := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(pair, "=")
			configs[name] = value
		}
		return configs
	}
	for _, c := range []struct {
		original, defaults, want string
		changes                  int
	}{
		{"segment.ms=5", "", "segment.ms=5 retention.ms=-1", 1},
		{"cleanup.policy=compact", "", "cleanup.policy=compact", 0},
		{"retention.ms=-1", "log.retention.bytes=7", "retention.ms=-1 retention.bytes=-1", 1},
		{"", "log.cleanup.policy=compact", "cleanup.policy=delete retention.ms=-1", 2},
		{"retention.ms=-1", "log.diskless.enable=true", "retention.ms=-1 diskless.enable=false", 0},
		{"ottla.iceberg.mode=schema ottla.retention=until-finished ottla.sqs.owned=true", "", "retention.ms=-1", 4},
		{"remote.storage.enable=true retention.ms=9", "",
			"remote.storage.enable=true retention.ms=-1 local.retention.ms=9", 2},
	} {
		got, changes := restoredConfigs(config.Values{Override: parse(c.original)}, config.Values{Static: parse(c.defaults)})
		if !maps.Equal(got, parse(c.want)) || len(changes) != c.changes {
			t.Errorf("%q with defaults %q: got %v and %q", c.original, c.defaults, got, changes)
		}
	}
}
