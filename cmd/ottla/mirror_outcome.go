package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/mirror/wording"
)

// formatPlan words the answer to "create" or "alter". Only a dry run lists the topics.
func formatPlan(r api.Request, resp api.Response) string {
	var b strings.Builder
	if p := resp.Plan; p != nil && p.SourceBrokers > 0 {
		topics, totals := plannedTopics(p.Topics)
		if r.DryRun && len(p.Topics) > 0 {
			fmt.Fprintln(&b, topics)
		}
		fmt.Fprintf(&b, "Source: cluster %s with %s\n", cell(p.SourceClusterID), count(int64(p.SourceBrokers), "broker"))
		fmt.Fprintf(&b, "Selected: %s, %s and %s\n", totals, count(int64(p.Groups), "group"), count(int64(p.ACLs), "ACL"))
		if len(p.UsersToCreate) > 0 {
			fmt.Fprintf(&b, "Users to create, because passwords cannot be copied: %s\n",
				strings.Join(cells(p.UsersToCreate), ", "))
		}
	}
	switch {
	case len(resp.Refused) > 0:
	case r.DryRun:
		b.WriteString("Nothing is in the way. This was a dry run, and nothing was changed.\n")
	case r.Op == api.Alter:
		fmt.Fprintf(&b, "Altered mirror %s.\n", cell(r.Mirror))
	default:
		fmt.Fprintf(&b, "Created mirror %s.\n\nNext: `%s`\n",
			cell(r.Mirror), wording.MirrorCommand("status", r.Mirror, "--wait", "1h"))
	}
	return b.String()
}

func plannedTopics(topics []api.PlannedTopic) (t table, totals string) {
	t.columns = []string{"topic", "partitions", "records", "size"}
	var partitions, bytes int64
	for _, p := range topics {
		t.rows = append(t.rows,
			[]any{p.Name, p.Partitions, knownIf(p.Records >= 0, p.Records), knownIf(p.Bytes >= 0, byteSize(p.Bytes))})
		partitions, bytes = partitions+int64(p.Partitions), bytes+p.Bytes
	}
	size := byteSize(bytes).String() + " before replication"
	if slices.ContainsFunc(topics, func(p api.PlannedTopic) bool { return p.Bytes < 0 }) {
		size = "size unknown"
	}
	return t, fmt.Sprintf("%s (%s, %s)", count(int64(len(topics)), "topic"), count(partitions, "partition"), size)
}

// formatTransition words the answer to "forward" or "promote".
func formatTransition(r api.Request, resp api.Response) string {
	w := mirrorText{mirror: &api.Mirror{Name: r.Mirror}, named: r.Topics}
	if len(resp.Mirrors) > 0 {
		w.mirror = &resp.Mirrors[0]
	}
	topicsIn := func(phase state.Phase) string {
		return cmp.Or(admin.Abbreviate(mirroradmin.MirrorTopicsIn(w.mirror, phase)), "no topic")
	}
	switch r.Op {
	case api.Forward:
		w.linef("Forwarding %s. Producers without transactions may use either cluster.", topicsIn(state.Forwarding))
		w.linef("\nNext: move the producers and then the consumers, and run `%s`", w.command("promote"))
	case api.Unforward:
		w.linef("Mirroring %s. Producers must use the source.", topicsIn(state.Mirroring))
	default:
		w.linef("Promoted %s.", topicsIn(state.Promoted))
		w.writeLosses()
		w.writeList("Warnings", wording.FindingTexts(w.mirror.Warnings))
		w.linef("\nNext: move the remaining clients. `%s` reports records that the source gets from now on",
			w.command("status"))
	}
	return w.String()
}

// writeLosses says what the topics of a forced promotion may lack. Known losses come first.
func (w *mirrorText) writeLosses() {
	var known, possible []string
	var oldest *api.Topic // the one with the oldest group offsets
	for _, t := range w.mirror.Topics {
		if !t.Forced {
			continue
		}
		if oldest == nil || t.OffsetsCopiedMs < oldest.OffsetsCopiedMs {
			oldest = &t
		}
		for partition, end := range t.Ends {
			line := fmt.Sprintf("%s-%d %s", t.Name, partition, describeLoss(end))
			if end.SourceEnd > end.Offset || end.Aborted > 0 {
				known = append(known, line)
			} else {
				possible = append(possible, line)
			}
		}
	}
	if lines := append(known, possible...); len(lines) > 0 {
		w.writeList("Promoted by force, so records may be missing", lines)
		w.linef("%s. Consumers repeat what they processed after that.",
			ageOfOffsets(cmp.Or(oldest.OffsetsCopiedMs, api.OldestOffsetsMs(w.mirror.Groups)), oldest.SinceMs))
	}
}

func describeLoss(e state.End) (text string) {
	switch {
	case e.ContactMs == 0 || e.SourceEnd < 0:
		text = fmt.Sprintf("may lack anything from offset %d on: the source's end is unknown", e.Offset)
	case e.SourceEnd > e.Offset:
		text = fmt.Sprintf("lacks the source's offsets %d to %d, and anything written there after %s",
			e.Offset, e.SourceEnd-1, utcTime(e.ContactMs))
	default:
		text = fmt.Sprintf("lacks anything written to the source after %s, from offset %d on",
			utcTime(e.ContactMs), e.Offset)
	}
	if e.Aborted > 0 {
		text += fmt.Sprintf("; %s aborted, which the source may have committed",
			count(int64(e.Aborted), "open transaction"))
	}
	return text
}

// ageOfOffsets says when the oldest group offsets were read from the source.
func ageOfOffsets(oldest, promotedMs int64) string {
	if oldest == 0 {
		return "It is unknown when group offsets, if any, were last copied"
	}
	text := "Group offsets are as of " + utcTime(oldest)
	if oldest < promotedMs {
		text += fmt.Sprintf(", %s before the promotion", wholeSeconds(max(promotedMs-oldest, 1000)))
	}
	return text
}

// utcTime is a time in the form that "ottla consume" takes.
func utcTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
