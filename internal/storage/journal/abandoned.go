package journal

import (
	"ottla/controller/image"
	"ottla/internal/storage/prefix"
)

// IgnoreAbandoned leaves out the chains, marks and tails of the generations before img.RewoundGeneration. They go on
// beyond the moment that the cluster was restored to. Metadata calls it with the image that it returns.
func (v *View) IgnoreAbandoned(img *image.Image) {
	first := prefix.Generation(img.RewoundGeneration())
	if first <= v.first {
		return
	}
	v.first = first
	clear(v.chains)
	clear(v.marks)
	clear(v.estimates)
	for _, s := range v.sessions {
		if s.manifest != nil && s.id.generation >= first {
			v.chooseFrom(s)
		}
	}
}
