package console

import (
	"maps"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"
)

func requestWith(query string) *request {
	return new(Console).newRequest(nil, httptest.NewRequest("GET", "/list?"+query, nil))
}

func TestUnknownValuesSortLastInBothOrders(t *testing.T) {
	for query, want := range map[string][]int{
		"sort=n": {0, 9, 10, -1}, "sort=-n": {10, 9, 0, -1}, "sort=other": {10, -1, 0, 9},
	} {
		got := sorted(requestWith(query), []int{10, -1, 0, 9}, columns[int]{"n": byNumber[int]})
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v", query, got)
		}
	}
}

func TestOnlySortingByADetailDescribesEveryRow(t *testing.T) {
	for query, want := range map[string]int{"sort=-listed": pageSize, "sort=-detail": 3 * pageSize} {
		items, described := make([]int, 3*pageSize), 0
		items[len(items)-1] = 7
		shown := describedList[int, int]{
			listed: columns[int]{"listed": byNumber[int]}, described: columns[int]{"detail": byNumber[int]},
			describe: func(some []int) []int { described += len(some); return some }, batch: pageSize,
		}.page(requestWith(query), items)
		if described != want || shown.Rows[0] != 7 {
			t.Errorf("%s: %d described, the first is %d", query, described, shown.Rows[0])
		}
	}
}

func columnNames[T any](c columns[T]) []string { return slices.Collect(maps.Keys(c)) }

func TestEveryColumnHeadHasASortKey(t *testing.T) {
	head := regexp.MustCompile(`Column "([^"]+)"`)
	for template, names := range map[string][]string{
		"topics": columnNames(topicColumns()), "topic": columnNames(partitionColumns()),
		"topic_config": columnNames(topicConfigColumns()), "topic_consumers": columnNames(consumerColumns()),
		"topic_trim": columnNames(trimColumns()), "topic_replication": columnNames(reassignmentColumns()),
		"groups":        append(columnNames(listedGroupColumns()), columnNames(groupColumns())...),
		"queues":        append(columnNames(listedGroupColumns()), columnNames(queueColumns())...),
		"group":         append(columnNames(lagColumns()), columnNames(lagTimeColumns())...),
		"group_members": columnNames(memberColumns()), "group_reset": columnNames(resetColumns()),
		"queue": columnNames(queuePartitionColumns()), "transactions": columnNames(transactionColumns()),
		"transaction": columnNames(txnPartitionColumns()), "transactions_hanging": columnNames(hangingColumns()),
		"overview": columnNames(overviewColumns()), "nodes": columnNames(nodeColumns()),
		"node": columnNames(replicaColumns()), "reassignments": columnNames(reassignmentColumns()),
		"balance": columnNames(moveColumns()), "broker_configs": columnNames(brokerConfigColumns()),
		"users": columnNames(userColumns()),
		"acls":  columnNames(aclColumns()), "quotas": columnNames(quotaColumns()),
	} {
		text, err := files.ReadFile("templates/" + template + ".html")
		if err != nil || !head.Match(text) {
			t.Errorf("%s has no column heads: %v", template, err)
		}
		for _, m := range head.FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(names, m[1]) {
				t.Errorf("%s cannot be sorted by %s", template, m[1])
			}
		}
	}
}
