package sim

import "ottla/controller/image"

// leaveMinISRUnset gives the topics the default min.insync.replicas, which changes as reassignments take them to and
// from three replicas. A run that isolates leaders needs them to commit alone, and keeps its value.
func (p *plan) leaveMinISRUnset() {
	if p.tiers.isolations > 0 {
		return
	}
	for n := range p.data.topics {
		p.data.topics[n].minInSync = image.DefaultMinISR
	}
}
