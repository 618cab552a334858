package api

// QuotaWarning is the only Partition.Warning that does not mean that the copy may differ from the source.
const QuotaWarning = "a quota of the source slows the copy down"

// Missed returns the warnings that copies have missed records, or may have.
func (m *Mirror) Missed() (missed []Finding) {
	for _, f := range m.Warnings {
		if f.Missed {
			missed = append(missed, f)
		}
	}
	return missed
}
