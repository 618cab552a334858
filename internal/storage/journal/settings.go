package journal

// This file journals the static settings that decide what a broker keeps, and who may read it.

import (
	"maps"
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/frame"
	"ottla/protocol"
)

// settingsChain is the id of the chunk that has the settings. No chain has it, so a reader that does not know the
// chunk ignores it.
const settingsChain = 0

// recordsSettings reports whether the objects have the settings, from an image with this level on.
func (w *writer) recordsSettings(img *image.Image) bool {
	return w.j.o.Settings != nil && img.MetadataLevel() >= record.LevelOfCustody
}

func settingsChunk(settings map[string]string) chunk {
	var e frame.Encoder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		e.Bytes([]byte(name))
		e.Bytes([]byte(settings[name]))
	}
	return chunk{chain: settingsChain, batches: e.B}
}

// decodeSettings returns nil if the chunks have none.
func decodeSettings(chunks []chunk) map[string]string {
	for _, k := range chunks {
		if k.chain != settingsChain {
			continue
		}
		settings := map[string]string{}
		for d := (&frame.Decoder{B: k.batches}); d.More(); {
			name := string(d.Bytes())
			settings[name] = string(d.Bytes())
		}
		return settings
	}
	return nil
}

// Settings returns the Options.Settings of the brokers that m has. Those of a broker's registered process count, or
// else those of its latest one. It leaves out the brokers that have journaled none.
func (v *View) Settings(m *Metadata) map[protocol.BrokerID]map[string]string {
	chosen := map[protocol.BrokerID]*session{}
	for _, s := range v.sessions {
		b := m.Image.Broker(s.id.broker)
		if b == nil || s.settings == nil || s.id.generation != m.Generation {
			continue
		}
		other := chosen[b.ID]
		if other == nil || s.id.incarnation == b.Incarnation ||
			other.id.incarnation != b.Incarnation && s.manifest.metadataOffset > other.manifest.metadataOffset {
			chosen[b.ID] = s
		}
	}
	all := map[protocol.BrokerID]map[string]string{}
	for id, s := range chosen {
		all[id] = s.settings
	}
	return all
}
