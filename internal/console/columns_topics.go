package console

import "ottla/internal/admin/storageadmin"

func topicColumns() columns[*topicLayout] {
	return columns[*topicLayout]{
		"name":        func(t *topicLayout) sortKey { return byText(t.Name) },
		"partitions":  func(t *topicLayout) sortKey { return byNumber(len(t.Partitions)) },
		"replicas":    func(t *topicLayout) sortKey { return byNumber(t.Totals().Replicas) },
		"records":     func(t *topicLayout) sortKey { return byNumber(t.Totals().Records) },
		"size":        func(t *topicLayout) sortKey { return byNumber(t.Totals().Size) },
		"remote-size": func(t *topicLayout) sortKey { return byNumber(t.Totals().RemoteSize) },
		"in":          func(t *topicLayout) sortKey { return byNumber(t.Rates.In) },
		"out":         func(t *topicLayout) sortKey { return byNumber(t.Rates.Out) },
		"state": func(t *topicLayout) sortKey {
			sum := t.Totals()
			return byFirst(sum.Offline > 0, sum.Unreachable > 0, sum.Damaged > 0, sum.UnderReplicated > 0)
		},
	}
}

func partitionColumns() columns[*partitionLayout] {
	return columns[*partitionLayout]{
		"partition":    func(p *partitionLayout) sortKey { return byNumber(p.Partition) },
		"leader":       func(p *partitionLayout) sortKey { return byNumber(p.Leader) },
		"replicas":     func(p *partitionLayout) sortKey { return byIDs(p.Replicas) },
		"start-offset": func(p *partitionLayout) sortKey { return byNumber(p.Start).onlyIf(p.OffsetsErr == nil) },
		"end-offset":   func(p *partitionLayout) sortKey { return byNumber(p.End).onlyIf(p.OffsetsErr == nil) },
		"records":      func(p *partitionLayout) sortKey { return byNumber(p.Records()).onlyIf(p.OffsetsErr == nil) },
		"size":         func(p *partitionLayout) sortKey { return byNumber(p.Size) },
		"remote-size":  func(p *partitionLayout) sortKey { return byNumber(p.RemoteSize) },
	}
}

func consumerColumns() columns[*topicConsumer] {
	return columns[*topicConsumer]{
		"group":      func(c *topicConsumer) sortKey { return byText(c.Group) },
		"type":       func(c *topicConsumer) sortKey { return byText(c.Type) },
		"state":      func(c *topicConsumer) sortKey { return byText(c.State) },
		"partitions": func(c *topicConsumer) sortKey { return byNumber(c.Partitions) },
		"lag":        func(c *topicConsumer) sortKey { return byNumber(c.Lag) },
	}
}

func topicConfigColumns() columns[topicConfig] {
	return columns[topicConfig]{
		"name":   func(c topicConfig) sortKey { return byText(c.Name) },
		"value":  func(c topicConfig) sortKey { return byValue(c.Value) },
		"source": func(c topicConfig) sortKey { return byFirst(c.Own, c.FromBroker) },
	}
}

func trimColumns() columns[storageadmin.PartitionTrim] {
	type row = storageadmin.PartitionTrim
	return columns[row]{
		"partition":        func(p row) sortKey { return byNumber(p.Partition) },
		"start-offset":     func(p row) sortKey { return byNumber(p.Start) },
		"new-start-offset": func(p row) sortKey { return byNumber(p.NewStart) },
		"deleted":          func(p row) sortKey { return byNumber(p.Deleted()) },
		"kept":             func(p row) sortKey { return byNumber(p.Kept()) },
	}
}
