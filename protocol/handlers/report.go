package handlers

import (
	"time"

	"ottla/internal/base/usage"
)

// countFetched counts a read that is part of the response. Other nodes fetch only to measure lag.
func (f *fetchCall) countFetched(r *fetchRead) {
	if _, isNode := f.c.Conn.Peer(); isNode {
		return
	}
	read := usage.Transfer{Bytes: int64(r.result.RecordsSize), Records: max(0, int64(r.from.Next-r.asked.FetchOffset))}
	r.part.CountFetched(read.Bytes, read.Records)
	if r.asked.FetchOffset <= r.result.LogStart || r.from.Next < r.result.LastStable {
		read.Old = read.Bytes
	}
	// A fetch may have waited for long, and reading the clock for each partition would cost more than counting.
	if f.countedAt.IsZero() {
		f.countedAt = time.Now()
	}
	f.c.Conn.Account().Read(f.countedAt, r.asked.Topic, read)
}

func hasReport(o *Options) bool { return o.Report != nil }

// tellReport answers protocol.ReportTag, on brokers and controllers alike.
func tellReport(c *privateCall) (any, error) {
	history := len(c.body) > 0 && c.body[0] == 1
	return c.Report(history, c.describeCheck())
}
