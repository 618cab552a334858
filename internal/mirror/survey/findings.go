package survey

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/meta/mirror/api"
)

// findings collects sentences.
type findings []api.Finding

// addf adds a sentence that names topic, which may be empty.
func (f *findings) addf(topic, format string, args ...any) {
	text := strings.TrimSuffix(fmt.Sprintf(format, args...), ".") + "."
	*f = append(*f, api.Finding{Topic: topic, Text: strings.ToUpper(text[:1]) + text[1:]})
}

// add adds an error, unless it is nil.
func (f *findings) add(topic string, err error) {
	if err != nil {
		f.addf(topic, "%v", err)
	}
}

// addRemarks adds one finding for each distinct remark, however many topics it applies to.
func (f *findings) addRemarks(byTopic map[string][]string) {
	topics := map[string][]string{}
	for topic, remarks := range byTopic {
		for _, remark := range remarks {
			topics[remark] = append(topics[remark], topic)
		}
	}
	for _, remark := range slices.Sorted(maps.Keys(topics)) {
		first := slices.Min(topics[remark])
		f.addf(first, "topic %s%s: %s", first, andMore(len(topics[remark])), remark)
	}
}

// andMore follows the first of n names.
func andMore(n int) string {
	if n <= 1 {
		return ""
	}
	return fmt.Sprintf(" and %d more", n-1)
}

// maxReported bounds each list of a Report.
const maxReported = 1000

func (f findings) bounded() findings {
	if more := len(f) - maxReported; more > 0 {
		f = slices.Clone(f[:maxReported])
		f.addf("", "%d more are not shown", more)
	}
	return f
}
