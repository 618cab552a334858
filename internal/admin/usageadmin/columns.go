package usageadmin

import (
	"fmt"
	"slices"

	"ottla/internal/meta/report"
)

// Column is a column of the tables of ottla top and the console.
type Column struct {
	Title string
	// Text is empty where the value is unknown. It may have control characters.
	Text func(*Row) string
	// Value is nil unless the column holds numbers.
	Value    func(*Row) float64
	optional bool // left out while all its values are 0
}

// ClientColumns are the columns for the rows of Usage.Clients.
var ClientColumns = []Column{
	{Title: "Client id", Text: func(r *Row) string { return oneOrCount(r.ClientIDs, "ids") }},
	{Title: "User", Text: func(r *Row) string { return oneOrCount(r.Users, "users") }},
	{Title: "Address", Text: func(r *Row) string { return oneOrCount(r.Addresses, "addresses") }},
	rate("In/s", FormatBytes, report.UsedBytesIn),
	rate("Out/s", FormatBytes, report.UsedBytesOut),
	rate("Records/s", FormatRate, report.UsedRecordsIn, report.UsedRecordsOut),
	rate("Requests/s", FormatRate, report.UsedRequests),
	optional(rate("Errors/s", FormatRate, report.UsedErrors)),
	optional(rate("Refused/s", FormatRate, report.UsedRefusals)),
	optional(rate("Throttled ms/s", FormatRate, report.UsedThrottleMs)),
	number("Open", func(n float64) string { return fmt.Sprint(int(n)) }, func(r *Row) float64 { return float64(r.Open) }),
	optional(rate("Connects/s", FormatRate, report.UsedConnections)),
	optional(rate("Producer ids/s", FormatRate, report.UsedProducerIDs)),
	{Title: "Mainly", Text: (*Row).Activity},
	{Title: "Software", Text: func(r *Row) string { return r.Software }},
}

// TopicColumns are the columns for the rows of Usage.Topics.
var TopicColumns = []Column{
	{Title: "Topic", Text: func(r *Row) string { return r.Topic }},
	rate("In/s", FormatBytes, report.UsedBytesIn),
	rate("Out/s", FormatBytes, report.UsedBytesOut),
	rate("Records in/s", FormatRate, report.UsedRecordsIn),
	rate("Records out/s", FormatRate, report.UsedRecordsOut),
	rate("Requests/s", FormatRate, report.UsedRequests),
	optional(rate("Errors/s", FormatRate, report.UsedErrors)),
	optional(rate("Producer ids/s", FormatRate, report.UsedProducerIDs)),
	ifSized(number("Size", FormatBytes, func(r *Row) float64 { return float64(r.size()) })),
	ifSized(number("Growth/h", FormatBytes, func(r *Row) float64 {
		if r.Growth == nil {
			return 0
		}
		return *r.Growth * 3600
	})),
}

// InUse returns the columns that a table of these rows needs.
func InUse(columns []Column, rows []Row) []Column {
	return slices.DeleteFunc(slices.Clone(columns), func(c Column) bool {
		return c.optional && !slices.ContainsFunc(rows, func(r Row) bool { return c.Value(&r) > 0 })
	})
}

func number(title string, format func(float64) string, value func(*Row) float64) Column {
	return Column{Title: title, Value: value, Text: func(r *Row) string { return format(value(r)) }}
}

func rate(title string, format func(float64) string, measures ...report.Measure) Column {
	return number(title, format, func(r *Row) (sum float64) {
		for _, m := range measures {
			sum += r.Rates[m]
		}
		return sum
	})
}

func optional(c Column) Column {
	c.optional = true
	return c
}

func ifSized(c Column) Column {
	text := c.Text
	c.Text = func(r *Row) string {
		if r.Size == nil {
			return ""
		}
		return text(r)
	}
	return c
}
