package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestExportAndApplyKeepTheConfigsOfManyTopicsApart(t *testing.T) {
	t.Parallel()
	const topics = 260 // more than one request describes
	b := startBroker(t)
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range topics {
		fmt.Fprintf(&file, "  - {name: t%03d, partitions: 1, configs: {max.message.bytes: %d}}\n", i, 70001+i)
	}
	b.says(t, "", applying(t, file.String()))

	exported := b.says(t, "", "export")
	var want []string
	for i := range topics {
		want = append(want, fmt.Sprintf("t%03d", i), fmt.Sprint(70001+i))
	}
	expectInOrder(t, exported, want...)
	b.says(t, "", applying(t, exported), "nothing to change")
}
