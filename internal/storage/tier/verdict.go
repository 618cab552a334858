package tier

import (
	"slices"
	"time"

	"ottla/protocol"
)

// verdict is what the verifications of one leadership have found, so that the status agrees with them.
type verdict struct {
	findings []Finding
	// When the latest complete verification began, and the latest deep one.
	checked, checkedDeep time.Time
	// paused is the next page of a verification that has checked all before it, with its first page's time.
	paused   page
	scrubbed bool // the background check has covered the partition
}

// page is the part of a verification that one request does in a partition.
type page struct {
	began time.Time
	deep  bool
	from  protocol.Offset
}

// record takes the findings about objects of a page.
func (v *verdict) record(p page, result *VerifyResult) {
	kept := slices.Clone(result.Findings)
	for i := range kept {
		kept[i].at = p.began
	}
	gapless := p.from == 0
	if !gapless && p.from == v.paused.from && p.deep == v.paused.deep {
		gapless, p.began = true, v.paused.began
	}
	switch {
	case !gapless || result.Err != nil:
	case result.Paused:
		v.paused = page{p.began, p.deep, result.Next}
	default:
		if v.checked = p.began; p.deep {
			v.checkedDeep = p.began
		}
	}
	v.findings = v.merge(kept)
}

// merge returns others and the verdict's findings, one for each object, without those that a later
// verification has refuted. Only a deep one refutes corruption.
func (v *verdict) merge(others []Finding) (all []Finding) {
	seen := map[subject]bool{}
	for _, f := range slices.Concat(others, v.findings) {
		refuted := f.at.Before(v.checkedDeep) || f.at.Before(v.checked) && f.missing()
		if !refuted && !seen[f.subject()] {
			all, seen[f.subject()] = append(all, f), true
		}
	}
	return all
}

// lacksShared reports whether the shared object of a pointer from an offset on is missing or corrupt. The spool may have
// the last copy of its records, so they are uploaded at once.
func (v *verdict) lacksShared(from protocol.Offset) bool {
	return slices.ContainsFunc(v.findings, func(f Finding) bool { return f.shared && f.Next > from })
}
