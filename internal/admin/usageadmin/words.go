package usageadmin

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/base/phrase"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// FormatRate returns a rate with one decimal below 10, and without any from there on.
func FormatRate(rate float64) string {
	if rate == 0 || rate >= 9.95 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.1f", max(rate, 0.1))
}

// FormatBytes returns an amount of bytes in the largest binary unit that it fills.
func FormatBytes(n float64) string {
	if n < 1024 {
		return fmt.Sprintf("%.0f B", n)
	}
	unit := min(int(math.Log2(n))/10, 4)
	return fmt.Sprintf("%s %ciB", FormatRate(n/float64(int64(1)<<(10*unit))), " KMGT"[unit])
}

// FormatShare returns a part of 1 in percent.
func FormatShare(share float64) string {
	if 0 < share && share < 0.001 {
		return "<0.1 %"
	}
	return FormatRate(100*share) + " %"
}

// largest returns the entry with the highest rate, or zeros.
func largest(rates map[string]float64) (name string, rate float64) {
	for _, n := range slices.Sorted(maps.Keys(rates)) {
		if rates[n] > rate {
			name, rate = n, rates[n]
		}
	}
	return name, rate
}

// who names the clients of a row for a sentence. It is safe for a terminal.
func (r *Row) who() string {
	var who string
	switch {
	case r.ClientID == "*" && r.Folded && len(r.Users)+len(r.Addresses) == 0:
		return "The rest of the clients"
	case r.ClientID != "":
		who = "Client " + protocol.Printable(r.ClientID)
	default:
		who = "A client without an id"
	}
	if len(r.Users) == 1 && r.Users[0] != protocol.Anonymous.Name {
		who += " of user " + protocol.Printable(r.Users[0])
	}
	if len(r.Addresses) > 0 {
		who += " at " + oneOrCount(r.Addresses, "addresses")
	}
	return who
}

// oneOrCount returns the only name, or how many there are, or "" for none.
func oneOrCount(names []string, plural string) string {
	if len(names) > 1 {
		return fmt.Sprint(len(names), " ", plural)
	}
	return strings.Join(names, "")
}

// Activity says in a few words what a client mainly does.
func (r *Row) Activity() string {
	idle := admin.RoundedDuration(time.Duration(r.IdleMs) * time.Millisecond)
	if r.Rates == (report.Rates{}) {
		text := "left " + idle + " ago"
		if r.Open > 0 {
			text = "idle for " + idle
		}
		if e := &r.Earlier; e[report.UsedRequests] > 0 {
			text += fmt.Sprintf(", after %s/s in, %s/s out, %s requests/s",
				FormatBytes(e[report.UsedBytesIn]), FormatBytes(e[report.UsedBytesOut]),
				FormatRate(e[report.UsedRequests]))
		}
		return text
	}
	var parts []string
	written, in := largest(r.Written)
	read, out := largest(r.Read)
	if in > 0 {
		parts = append(parts, "writes "+written+others(r.Written))
	}
	if out > 0 {
		parts = append(parts, "reads "+read+others(r.Read))
	}
	if api, _ := largest(r.APIs); api != "" && (len(parts) == 0 || !movesRecords(api)) {
		parts = append(parts, api)
	}
	if code, _ := largest(r.Errors); code != "" {
		parts = append(parts, "gets "+code)
	}
	return cmp.Or(strings.Join(parts, ", "), "only connects")
}

func others(topics map[string]float64) string {
	if len(topics) > 1 {
		return " and others"
	}
	return ""
}

func movesRecords(api string) bool {
	return slices.Contains([]string{"Produce", "Fetch", "ShareFetch", "SQS send", "SQS receive"}, api)
}

// followsRecords reports whether a healthy client may send a request for each of its batches or transactions.
func followsRecords(api string) bool {
	return movesRecords(api) || slices.Contains([]string{
		"ShareAcknowledge", "OffsetCommit", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn",
	}, api)
}

// remarks compares a client with what a healthy one does. written has the bytes a second of each topic.
func (r *Row) remarks(written map[string]float64) (remarks []string) {
	say := func(format string, args ...any) { remarks = append(remarks, fmt.Sprintf(format, args...)) }
	above := func(m report.Measure) bool { return r.Rates[m] >= notable[m] }
	connections, ids := r.Rates[report.UsedConnections], r.Rates[report.UsedProducerIDs]

	if r.Unsupported != "" {
		say("sends %s, which is not supported: upgrade it, or correct the Kafka version in its settings", r.Unsupported)
	}
	if above(report.UsedProducerIDs) && r.Floods != "" {
		say("creates %s producer ids a second, and writes to %s with them: it should reuse one producer",
			FormatRate(ids), r.Floods)
	} else if ids >= 5*notable[report.UsedProducerIDs] {
		say("creates %s producer ids a second: it should reuse one producer", FormatRate(ids))
	}
	// An application that has just started still has the connections that it has opened.
	reconnects := above(report.UsedConnections) && connections*5 > float64(r.Open)
	// Each of our own commands and console pages connects anew.
	ownTool := r.ClientID == "ottla" || r.ClientID == marker.ConsoleClientID
	if reconnects && (!ownTool || connections >= 10*notable[report.UsedConnections]) {
		say("opens %s connections a second: it should keep them open", FormatRate(connections))
	}
	for _, api := range slices.Sorted(maps.Keys(r.APIs)) {
		rate := r.APIs[api]
		explained := rate <= 3*max(connections, ids) // a new connection or producer asks a few questions
		if rate >= notable[report.UsedRequests] && rate > 2*float64(r.Open) && !followsRecords(api) && !explained {
			say("sends %s %s requests a second", FormatRate(rate), api)
		}
	}
	if above(report.UsedOldBytes) && r.Rates[report.UsedOldBytes] > r.Rates[report.UsedBytesOut]/4 {
		for _, topic := range slices.Sorted(maps.Keys(r.Read)) {
			if rate := r.Read[topic]; rate > 2*written[topic] && rate > r.Rates[report.UsedOldBytes]/4 {
				say("reads old records of %s at %s/s, while %s/s are written: it is catching up, or rereads the topic",
					topic, FormatBytes(rate), FormatBytes(written[topic]))
			}
		}
	}
	if code, rate := largest(r.Errors); above(report.UsedErrors) && code != "" {
		say("gets %s %s times a second", code, FormatRate(rate))
	}
	if above(report.UsedRefusals) {
		say("has %s requests or connections refused a second", FormatRate(r.Rates[report.UsedRefusals]))
	}
	if above(report.UsedThrottleMs) {
		say("is throttled by a quota")
	}
	return remarks
}

// maxRemarked is how many clients Notes describes, so that the table still fits on a screen.
const maxRemarked = 8

// Notes returns a sentence for each remark about a client, and one about the producer that writes most of the
// cluster's bytes, if there is one.
//
// An application may run at many addresses. If one of them stands out alone, the note names that one. Otherwise it is
// about their sum, which can be unusual although no instance is.
func (u *Usage) Notes() (notes []string) {
	remarked := map[report.Subject][]Row{}
	for _, r := range u.Clients(Groupings[0]) {
		if application := withoutAddress(r.Subject); len(r.Remarks) > 0 {
			remarked[application] = append(remarked[application], r)
		}
	}
	rows := u.applications()
	u.remarkOn(rows)
	for i, sum := range rows {
		if instances := remarked[sum.Subject]; len(instances) == 1 || (len(instances) > 1 && len(sum.Remarks) == 0) {
			rows[i] = instances[0]
		}
	}
	rows = ranked(slices.DeleteFunc(rows, func(r Row) bool { return len(r.Remarks) == 0 }))
	for _, r := range rows[:min(len(rows), maxRemarked)] {
		for _, remark := range r.Remarks {
			notes = append(notes, r.who()+" "+remark+".")
		}
	}
	total := 0.0
	for _, rate := range u.writtenBytes() {
		total += rate
	}
	if r := u.heaviest((*Row).writtenInAll); r != nil {
		if rate := r.writtenInAll(); rate >= 1<<20 && rate > total/2 {
			topics := phrase.Abbreviate(slices.Sorted(maps.Keys(r.Written)))
			notes = append(notes, fmt.Sprintf("%s writes %s/s to %s, %.0f %% of all writes.",
				r.who(), FormatBytes(rate), topics, min(100, 100*rate/total)))
		}
	}
	return notes
}

func (r *Row) writtenInAll() (rate float64) {
	for _, toTopic := range r.Written {
		rate += toTopic
	}
	return rate
}

// heaviest returns the user and client id with the highest weight above 0, or nil. Quotas know no addresses, so it
// adds those up.
func (u *Usage) heaviest(weight func(*Row) float64) *Row {
	if u == nil {
		return nil
	}
	rows := ranked(u.applications())
	var found *Row
	most := 0.0
	for i := range rows {
		if w := weight(&rows[i]); w > most {
			found, most = &rows[i], w
		}
	}
	return found
}

// BlameWrites returns sentences that name the heaviest producer of a topic, its rate, and the command that
// limits it to a tenth of that, and at most maxRate. It returns "" if no client is known to write to the topic.
func (u *Usage) BlameWrites(topic string, maxRate float64) string {
	r := u.heaviest(func(r *Row) float64 { return r.Written[topic] })
	if r == nil {
		return ""
	}
	rate, total := r.Written[topic], u.writtenBytes()[topic]
	text := fmt.Sprintf("%s writes %s/s to %s", r.who(), FormatBytes(rate), topic)
	if rate < total*0.9 {
		text += fmt.Sprintf(", of %s/s in all", FormatBytes(total))
	}
	writers := 0 // a quota holds for each broker
	for _, t := range u.topics {
		if t.Topic == topic && t.Rates[report.UsedBytesIn] > 0 {
			writers++
		}
	}
	limit := max(1000, min(rate/10, maxRate)/float64(max(1, writers)))
	step := math.Pow10(int(math.Log10(limit)))
	return text + "." + r.quotaAdvice(fmt.Sprintf("producer_byte_rate=%.0f", math.Round(limit/step)*step))
}

// BlameProducerIDs returns sentences that name the client that creates the most producer ids, of those that
// flood a topic, or else of those that write to it. It returns "" if there is none.
func (u *Usage) BlameProducerIDs(topic string) string {
	r := u.heaviest(func(r *Row) float64 {
		if r.Floods != topic {
			return 0
		}
		return 1 + r.Rates[report.UsedProducerIDs] + r.Earlier[report.UsedProducerIDs]/4
	})
	if r == nil {
		r = u.heaviest(func(r *Row) float64 {
			if r.Written[topic] == 0 && r.Floods == "" {
				return 0
			}
			return r.Rates[report.UsedProducerIDs]
		})
	}
	if r == nil {
		return ""
	}
	text := r.who() + " has created many producer ids in the last minute"
	if rate := r.Rates[report.UsedProducerIDs]; rate > 0 {
		text = fmt.Sprintf("%s creates %s producer ids a second", r.who(), FormatRate(rate))
	}
	return text + ", and should reuse one producer. Only its new producers are refused while the partition has space."
}

// quotaAdvice returns a space and the sentence with the narrowest quota that covers a client, if there is one.
func (r *Row) quotaAdvice(quota string) string {
	// The command can name only what a terminal shows, and what ParseEntity does not split.
	hasID := r.ClientID != "" && !r.Folded && !strings.Contains(r.ClientID, ",") &&
		protocol.Printable(r.ClientID) == r.ClientID
	hasUser := r.User != "" && !strings.HasSuffix(r.User, "*") && protocol.Printable(r.User) == r.User
	anonymous := r.User == protocol.Anonymous.Name
	whom, entity := "it", ""
	switch {
	case hasID && (anonymous || !hasUser):
		entity = "client-id=" + r.ClientID
	case hasID:
		entity = "user=" + r.User + ",client-id=" + r.ClientID
	case anonymous: // a quota for that user would hold for all clients
		return " It has no login and no fixed client id, so no quota can limit it alone: stop it."
	case hasUser:
		whom, entity = "its user", "user="+r.User
	default:
		return ""
	}
	return fmt.Sprintf(" To limit %s, run `ottla quota set %s %s`.", whom, admin.ShellQuote(entity), quota)
}
