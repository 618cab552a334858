package console

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
)

func listedGroupColumns() columns[groupadmin.ListedGroup] {
	type row = groupadmin.ListedGroup
	return columns[row]{
		"name":  func(g row) sortKey { return byText(g.Group) },
		"type":  func(g row) sortKey { return byText(g.Type) },
		"state": func(g row) sortKey { return byText(g.State) },
	}
}

func groupColumns() columns[groupRow] {
	return columns[groupRow]{
		"members": func(g groupRow) sortKey { return byNumber(g.Members).onlyIf(g.Problem == nil) },
		"lag":     func(g groupRow) sortKey { return byNumber(g.Lag).onlyIf(g.Problem == nil && g.Known) },
		"topics":  func(g groupRow) sortKey { return byText(g.Topics) },
	}
}

func lagColumns() columns[kadm.GroupMemberLag] {
	type row = kadm.GroupMemberLag
	return columns[row]{
		"topic":     func(p row) sortKey { return byText(p.Topic) },
		"partition": func(p row) sortKey { return byNumber(p.Partition) },
		"offset":    func(p row) sortKey { return byNumber(p.Commit.At) },
		"end":       func(p row) sortKey { return byNumber(p.End.Offset).onlyIf(p.End.Err == nil) },
		"lag":       func(p row) sortKey { return byNumber(p.Lag) },
		"client-id": func(p row) sortKey {
			if p.Member == nil {
				return sortKey{}
			}
			return byText(p.Member.ClientID)
		},
	}
}

func lagTimeColumns() columns[partitionLagRow] {
	return columns[partitionLagRow]{
		"lag-in-time": func(p partitionLagRow) sortKey { return byOptional(p.Seconds) },
	}
}

func memberColumns() columns[memberRow] {
	return columns[memberRow]{
		"client-id":           func(m memberRow) sortKey { return byText(m.ClientID) },
		"host":                func(m memberRow) sortKey { return byText(m.ClientHost) },
		"member-id":           func(m memberRow) sortKey { return byText(m.MemberID) },
		"assigned-partitions": func(m memberRow) sortKey { return byNumber(m.Partitions) },
	}
}

func resetColumns() columns[resetRow] {
	return columns[resetRow]{
		"topic":     func(p resetRow) sortKey { return byText(p.Topic) },
		"partition": func(p resetRow) sortKey { return byNumber(p.Partition) },
		"before":    func(p resetRow) sortKey { return byNumber(p.Before) },
		"after":     func(p resetRow) sortKey { return byNumber(p.At) },
		"effect":    func(p resetRow) sortKey { return byNumber(p.Again + p.Skips) },
	}
}

func queueColumns() columns[queueRow] {
	return columns[queueRow]{
		"ready":     func(q queueRow) sortKey { return byNumber(q.Total.Ready).onlyIf(q.Queue != nil) },
		"delayed":   func(q queueRow) sortKey { return byNumber(q.Total.Delayed).onlyIf(q.Queue != nil) },
		"blocked":   func(q queueRow) sortKey { return byNumber(q.Total.Blocked).onlyIf(q.Queue != nil) },
		"in-flight": func(q queueRow) sortKey { return byNumber(q.Total.InFlight).onlyIf(q.Queue != nil) },
		"topics":    func(q queueRow) sortKey { return byText(q.Topics) },
		"members": func(q queueRow) sortKey {
			if q.Queue == nil {
				return sortKey{}
			}
			return byNumber(len(q.Queue.Members))
		},
		"dead-letters": func(q queueRow) sortKey {
			if q.Queue == nil {
				return sortKey{}
			}
			return byOptional(q.Queue.DeadLetters)
		},
	}
}

func queuePartitionColumns() columns[groupadmin.QueuePartition] {
	type row = groupadmin.QueuePartition
	return columns[row]{
		"topic":        func(p row) sortKey { return byText(p.Topic) },
		"partition":    func(p row) sortKey { return byNumber(p.Partition) },
		"start-offset": func(p row) sortKey { return byNumber(p.Status.StartOffset).onlyIf(p.Error == "") },
		"end":          func(p row) sortKey { return byNumber(p.Status.EndOffset).onlyIf(p.Error == "") },
		"ready":        func(p row) sortKey { return byNumber(p.Status.Ready).onlyIf(p.Error == "") },
		"delayed":      func(p row) sortKey { return byNumber(p.Status.Delayed).onlyIf(p.Error == "") },
		"blocked":      func(p row) sortKey { return byNumber(p.Status.Blocked).onlyIf(p.Error == "") },
		"in-flight":    func(p row) sortKey { return byNumber(p.Status.InFlight).onlyIf(p.Error == "") },
	}
}

func transactionColumns() columns[transactionRow] {
	return columns[transactionRow]{
		"transactional-id": func(t transactionRow) sortKey { return byText(t.TxnID) },
		"state":            func(t transactionRow) sortKey { return byText(t.State) },
		"open-for":         func(t transactionRow) sortKey { return byOptional(t.OpenFor) },
		"partitions":       func(t transactionRow) sortKey { return byNumber(t.Partitions).onlyIf(t.OpenFor != nil) },
		"producer-id":      func(t transactionRow) sortKey { return byNumber(t.ProducerID) },
		"coordinator":      func(t transactionRow) sortKey { return byNumber(t.Coordinator) },
	}
}

func txnPartitionColumns() columns[clusteradmin.TxnPartition] {
	type row = clusteradmin.TxnPartition
	return columns[row]{
		"topic":             func(p row) sortKey { return byText(p.Topic) },
		"partition":         func(p row) sortKey { return byNumber(p.Partition) },
		"first-offset":      func(p row) sortKey { return byOptional(p.FirstOffset) },
		"records-held-back": func(p row) sortKey { return byNumber(p.HeldBack) },
		"last-write": func(p row) sortKey {
			if p.LastWritten == nil {
				return sortKey{}
			}
			return byNumber(p.LastWritten.UnixMilli())
		},
	}
}

func hangingColumns() columns[hangingRow] {
	return columns[hangingRow]{
		"transactional-id": func(h hangingRow) sortKey { return byText(h.ID) },
		"topic":            func(h hangingRow) sortKey { return byText(h.Topic) },
		"partition":        func(h hangingRow) sortKey { return byNumber(h.Partition) },
		"first-offset":     func(h hangingRow) sortKey { return byNumber(h.CurrentTxnStartOffset) },
		"last-write":       func(h hangingRow) sortKey { return byNumber(h.LastTimestamp) },
	}
}
