package restore

import (
	"maps"
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/storage/journal"
	"ottla/log/vfs"
)

func TestARestoredMirrorNeitherForwardsNorFallsBackToPlaintext(t *testing.T) {
	login := map[string]string{"security.protocol": "SASL_SSL", "sasl.password": "hidden"}
	for secret, want := range map[string]map[string]string{oldSecret: login, "": {"security.protocol": "SASL_SSL"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newLostCluster(t, journal.Security{})
			source, id := state.Source{Brokers: []string{"a:1"}, Properties: login}, c.img.Topic("tiered").ID
			c.apply(image.MirrorRecords(&state.Mirror{Name: "old", Source: source, Phase: state.Forwarding}, nil)...)
			c.apply(image.MirrorTopicRecords(&state.Topic{Mirror: "old", Name: "tiered", ID: id, Phase: state.Forwarding})...)
			c.flush()
			o := c.options(vfs.NewMem())
			o.Secret, o.WithoutSecret = secret, secret == ""
			restore(t, o)
			img := readDirectory(t, o.FS).img
			m, topic := img.Mirror("old"), img.MirroredTopic(id)
			if m.Phase != state.Mirroring || topic.Phase != state.Mirroring || !maps.Equal(m.Source.Properties, want) {
				t.Errorf("mirror %+v with %v, topic %+v", m, m.Source.Properties, topic)
			}
		})
	}
}
