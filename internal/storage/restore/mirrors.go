package restore

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
)

// unforwardRecords sets mirrors back to mirroring, because a rehearsal must not write to a source that is in
// production. A forced promotion cannot go back, and forwards nothing.
func (p *plan) unforwardRecords() (rs []*record.Record) {
	for _, m := range p.image.Mirrors() {
		if back := *m; m.Phase == state.Forwarding {
			back.Phase = state.Mirroring
			rs = append(rs, image.MirrorRecords(&back, m.Source.Properties)...)
		}
		for _, t := range p.image.MirrorTopics(m.Name) {
			if back := *t; t.Phase == state.Forwarding || t.Phase == state.Promoting && !t.Forced {
				back.Phase, back.Previous, back.SinceMs = state.Mirroring, "", p.now.UnixMilli()
				rs = append(rs, image.MirrorTopicRecords(&back)...)
			}
		}
	}
	return rs
}

func (p *plan) warnOfMirrors() {
	for _, m := range p.image.Mirrors() {
		if slices.ContainsFunc(p.image.MirrorTopics(m.Name), (*state.Topic).Mirrored) {
			p.warn("mirror %s copies what the store lacks from %v again, and does not forward. The store may have "+
				"missed a promotion: see `ottla mirror status %[1]s` before clients connect", m.Name, m.Source)
			if p.backup != nil {
				p.warn("mirror %s also deletes what its source has deleted since the moment. Until it has caught "+
					"up, a transaction of the source may be committed in only some partitions, and "+
					"`ottla mirror promote --force` would leave it so", m.Name)
			}
		}
	}
}
