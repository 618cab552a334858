package storageadmin

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// TableStatus joins what an Iceberg table's committer and the leaders of its partitions report.
type TableStatus struct {
	status.Table
	Committer int32      `json:"committer"` // -1 if no broker has answered for the table
	State     TableState `json:"state"`
	// The lag is nil unless the table is being written, and the leader of every partition has answered.
	LagRecords *int64                  `json:"lag_records"`
	LagMs      *int64                  `json:"lag_ms"`
	Partitions []status.TablePartition `json:"partitions"` // those whose leaders have answered
}

// TableState is the first of these that applies to a table.
type TableState string

const (
	tableDropping       TableState = "dropping"
	tableFailing        TableState = "failing" // its commits, its maintenance or the external catalog
	tableTopicDeleted   TableState = "topic deleted"
	tableDisabled       TableState = "disabled"
	tableHoldsRetention TableState = "retention waits"
	tableOverdue        TableState = "overdue"
	tableUnknown        TableState = "unknown"
	tableOK             TableState = "ok"
)

// Troubled reports whether the state needs an operator's attention.
func (s TableState) Troubled() bool {
	return s == tableFailing || s == tableHoldsRetention || s == tableOverdue
}

func (t *TableStatus) state() TableState {
	switch {
	case t.Dropping:
		return tableDropping
	case cmp.Or(t.Commit.Error, t.Maintenance.Error, t.Catalog.Error) != "":
		return tableFailing
	case t.TopicDeleted:
		return tableTopicDeleted
	case t.Mode == config.TableDisabled:
		return tableDisabled
	case slices.ContainsFunc(t.Partitions, func(p status.TablePartition) bool { return p.HoldsRetention }):
		return tableHoldsRetention
	case slices.ContainsFunc(t.Partitions, func(p status.TablePartition) bool { return p.Overdue }):
		return tableOverdue
	case t.Committer < 0 || t.LagRecords == nil:
		return tableUnknown
	}
	return tableOK
}

// setLag takes the table's partitions from those that leaders have reported.
func (t *TableStatus) setLag(layout *storageLayout, reported map[protocol.TopicPartition]status.TablePartition) {
	var records, ms int64
	tp := protocol.TopicPartition{Topic: t.Topic}
	for ; ; tp.Partition++ {
		if _, exists := layout.tabled[tp]; !exists {
			break
		}
		if p, found := reported[tp]; found {
			t.Partitions, records, ms = append(t.Partitions, p), records+p.LagRecords, max(ms, p.LagMs)
		}
	}
	if tp.Partition > 0 && len(t.Partitions) == int(tp.Partition) {
		t.LagRecords, t.LagMs = &records, &ms
	}
}

// tablePartitions returns what each partition's leader says. A deposed leader may not know of newer records.
func tablePartitions(answers []storageAnswer,
	leader func(protocol.TopicPartition) int32) map[protocol.TopicPartition]status.TablePartition {
	found := map[protocol.TopicPartition]status.TablePartition{}
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for _, p := range a.Broker.TablePartitions {
			if tp := (protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}); leader(tp) == a.node {
				found[tp] = p
			}
		}
	}
	return found
}

func (t *storageLayout) tableLeader(tp protocol.TopicPartition) int32 { return t.tabled[tp].node }

// committedTables returns the tables that brokers report, and those that the topics' configs promise.
func committedTables(layout *storageLayout, answers []storageAnswer) []TableStatus {
	type key struct {
		name    string
		deleted bool // a deleted topic's table has the topic's name until a successor's first commit
	}
	found := map[key]TableStatus{}
	for topic, mode := range layout.modes {
		found[key{name: topic}] = TableStatus{Table: status.Table{Name: topic, Topic: topic, Mode: mode}, Committer: -1}
	}
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		for _, t := range a.Broker.Tables {
			if k := (key{t.Name, t.TopicDeleted}); !found[k].Loaded || t.Rows > found[k].Rows {
				found[k] = TableStatus{Table: t, Committer: a.node}
			}
		}
	}
	tables := slices.AppendSeq([]TableStatus{}, maps.Values(found))
	slices.SortFunc(tables, func(a, b TableStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Mode, b.Mode))
	})
	return tables
}

// describeTables returns the tables by name, and one line for each cause of something that is not known.
func describeTables(layout *storageLayout, answers []storageAnswer) (tables []TableStatus, missing []string) {
	tables, reported := committedTables(layout, answers), tablePartitions(answers, layout.tableLeader)
	var silent, unknown admin.Causes[string]
	for i := range tables {
		t := &tables[i]
		if t.Partitions = []status.TablePartition{}; !t.TopicDeleted {
			t.setLag(layout, reported)
		}
		if t.State = t.state(); t.Committer < 0 {
			silent.Add(committerProblem(nil), t.Name)
		}
	}
	for _, tp := range slices.SortedFunc(maps.Keys(layout.tabled), admin.ComparePartitions) {
		if _, found := reported[tp]; found {
			continue
		}
		cause := "its leader has not reported it"
		if layout.tableLeader(tp) < 0 {
			cause = leaderProblem(-1, nil)
		}
		unknown.Add("the table's lag is not known: "+cause, tp.String())
	}
	return tables, append(silent.Lines(phrase.TableList), unknown.Lines(admin.Abbreviate)...)
}
