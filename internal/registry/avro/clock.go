package avro

import (
	"strconv"
	"time"
)

const (
	day           = 24 * time.Hour
	secondsPerDay = int64(day / time.Second)
	dateAndTime   = "2006-01-02T15:04:05"
)

// clock is a logical type that counts units since 1970 or since midnight.
type clock struct {
	name   string
	kind   kind
	unit   time.Duration
	input  string // the layout for parsing, which takes any fraction of a second
	output string // has a fixed width, so that the texts sort as the times do
}

var clocks = [...]clock{
	{"date", kindInt, day, time.DateOnly, time.DateOnly},
	{"time-millis", kindInt, time.Millisecond, time.TimeOnly, time.TimeOnly + ".000"},
	{"time-micros", kindLong, time.Microsecond, time.TimeOnly, time.TimeOnly + ".000000"},
	{"timestamp-millis", kindLong, time.Millisecond, time.RFC3339, dateAndTime + ".000Z"},
	{"timestamp-micros", kindLong, time.Microsecond, time.RFC3339, dateAndTime + ".000000Z"},
	{"timestamp-nanos", kindLong, time.Nanosecond, time.RFC3339, dateAndTime + ".000000000Z"},
	{"local-timestamp-millis", kindLong, time.Millisecond, dateAndTime, dateAndTime + ".000"},
	{"local-timestamp-micros", kindLong, time.Microsecond, dateAndTime, dateAndTime + ".000000"},
	{"local-timestamp-nanos", kindLong, time.Nanosecond, dateAndTime, dateAndTime + ".000000000"},
}

func clockOf(name string, k kind) *clock {
	for i := range clocks {
		if clocks[i].name == name && clocks[i].kind == k {
			return &clocks[i]
		}
	}
	return nil
}

func (c *clock) time(count int64) time.Time {
	if c.unit == day {
		return time.Unix(count*secondsPerDay, 0).UTC()
	}
	perSecond := int64(time.Second / c.unit)
	return time.Unix(count/perSecond, count%perSecond*int64(c.unit)).UTC()
}

func (c *clock) appendJSON(out []byte, count int64) []byte {
	t := c.time(count)
	if t.Year() < 0 || t.Year() > 9999 || c.input == time.TimeOnly && (count < 0 || t.Unix() >= secondsPerDay) {
		return strconv.AppendInt(out, count, 10)
	}
	return append(t.AppendFormat(append(out, '"'), c.output), '"')
}

// parse refuses a time that is finer than the unit, or whose count overflows.
func (c *clock) parse(text string) (int64, bool) {
	t, err := time.Parse(c.input, text)
	switch {
	case err != nil:
		return 0, false
	case c.unit == day:
		return t.Unix() / secondsPerDay, true
	case c.input == time.TimeOnly:
		t = t.AddDate(1970, 0, 0)
	}
	count := t.Unix()*int64(time.Second/c.unit) + int64(t.Nanosecond())/int64(c.unit)
	return count, c.time(count).Equal(t)
}
