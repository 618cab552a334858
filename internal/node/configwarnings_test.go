package node

import (
	"log/slog"
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol/config"
)

func TestOnlyTheInvalidStoredValueIsLogged(t *testing.T) {
	set := func(scope config.Scope, resource, name, value string) *record.Record {
		return record.Of(&record.Config{ResourceType: int32(scope), ResourceName: resource, Name: name, Value: &value})
	}
	var log strings.Builder
	w := configWarnings{logger: slog.New(slog.NewTextHandler(&log, nil)), previous: image.Empty()}
	w.changed(image.Empty().Apply(1, 1, []*record.Record{
		set(config.Broker, "", "ottla.rebuild.after.ms", "soon"),
		set(config.Group, "g", "consumer.session.timeout.ms", "50000"),
		set(config.ClientMetrics, "all", "interval.ms", "1000"),
		set(127, "", "upgrade.clock", "level=6 since.ms=1"),
	}))
	got := log.String()
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, "ottla.rebuild.after.ms is ignored") {
		t.Errorf("logged:\n%s", got)
	}
}
