package decide

import (
	"testing"

	"ottla/controller/image"
	"ottla/protocol/config"
)

func TestAJournalSwitchesTieringOnOnlyIfTheRecoveryMissedThat(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.createWith("t", "remote.log.delete.on.disable", "true"), "")
	history := []*image.Image{b.img}
	for _, value := range []string{"true", "false", "true", "false"} {
		b.expect(b.set(config.Topic, "t", tieringConfig, value), "")
		history = append(history, b.img)
	}
	for i, survivor := range history {
		for j, journaled := range history {
			b.img, _ = survivor.Apply(survivor.Offset()+1, 1, survivor.InheritedGenerationRecords(image.JournalUnread))
			req, err := InheritRequest(journaled, 3)
			if err != nil {
				t.Fatal(err)
			}
			b.apply(req)
			got, want := config.Tiered(b.img.Config(config.Topic, "t")), i%2 == 1 || j > i && j%2 == 1
			if g := b.img.InheritedGeneration(); got != want || g != 3 {
				t.Errorf("metadata after %d switches, journal after %d: tiered is %t, generation %d", i, j, got, g)
			}
		}
	}
}
