package status

// TableQuestion is the value of private.TablesTag.
type TableQuestion struct {
	Name       string `json:"name,omitempty"`       // of a table; empty for all, without a Content
	Rejections bool   `json:"rejections,omitempty"` // also read the side table, which needs the right to read
}

// TableAnswer has only what the caller may see.
type TableAnswer struct {
	Tables     []Table           `json:"tables,omitempty"`     // that the broker commits
	Partitions []TablePartition  `json:"partitions,omitempty"` // that it leads
	Modes      map[string]string `json:"modes,omitempty"`      // of all topics that write to a table
	// Names has the tables in the metadata, so that one whose committer is silent is not overlooked.
	Names   []string      `json:"names,omitempty"`
	Content *TableContent `json:"content,omitempty"` // from the committer of the named table, once it has loaded it
}

// TableContent is what a table holds.
type TableContent struct {
	// Topic is the present name of the table's topic, and empty if that is deleted.
	Topic string `json:"topic,omitempty"`
	// Positions has, by partition, the offset below which the table has taken the records, or -1.
	Positions  []int64     `json:"positions,omitempty"`
	Columns    []Column    `json:"columns,omitempty"` // nil if the caller may not read the table
	Rejections *Rejections `json:"rejections,omitempty"`
}

// Column is a column of a table, or a part of a struct, list or map.
type Column struct {
	Name     string   `json:"name"`
	Type     string   `json:"type"` // as Iceberg names it
	Required bool     `json:"required"`
	Fields   []Column `json:"fields,omitempty"`
}

// Rejections summarizes a side table.
type Rejections struct {
	Total int64 `json:"total"`
	// Read is below Total if the broker has reached a limit or met Error. Groups and Other add up to it.
	Read   int64            `json:"read"`
	Groups []RejectionGroup `json:"groups"` // the largest first
	Other  int64            `json:"other"`  // the records of further groups
	Error  string           `json:"error,omitempty"`
}

// RejectionGroup counts the records whose reasons differ only in numbers and quoted values. The other fields
// describe one of them.
type RejectionGroup struct {
	Count      int64  `json:"count"`
	Reason     string `json:"reason"`
	Partition  int32  `json:"partition"`
	Offset     int64  `json:"offset"`
	Value      []byte `json:"value"`       // its start; nil for a tombstone
	ValueBytes int    `json:"value_bytes"` // in the side table
}

// Shortened reports whether Value lacks its end.
func (g RejectionGroup) Shortened() bool { return len(g.Value) < g.ValueBytes }
