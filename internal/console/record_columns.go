package console

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/search"
)

const (
	maxFieldColumns = 12
	// A list offers up to maxOfferedFields, which it takes from the first sampledRecords that it finds.
	maxOfferedFields, sampledRecords = 60, 50
)

// fieldColumns are the fields that a list of records shows as columns, and those that it could.
type fieldColumns struct {
	chosen []string

	mu      sync.Mutex // the partitions of a scan are read concurrently
	sampled int
	offered []string
}

// chosenColumns reads the repeated parameter column. It returns the valid ones even with an error.
func (r *request) chosenColumns() (names []string, err error) {
	for _, name := range r.query["column"] {
		switch {
		case name == "" || slices.Contains(names, name):
		case !search.IsField(name):
			err = badInput("%q is not a field. Write value.FIELD, key.FIELD or headers.NAME.", name)
		case len(names) == maxFieldColumns:
			err = badInput("Choose at most %d columns.", maxFieldColumns)
		default:
			names = append(names, name)
		}
	}
	return names, err
}

// cells returns the chosen fields of a record, and notes which others it has.
func (c *fieldColumns) cells(r *kgo.Record, key, value decoded) (cells []preview) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.chosen) == 0 && c.sampled == sampledRecords {
		return nil
	}
	fields := search.FieldsOf(r, key.text, value.text)
	if c.sampled < sampledRecords {
		c.sampled++
		c.offered = fields.Names(c.offered, maxOfferedFields)
	}
	for _, name := range c.chosen {
		content, _ := fields.Get(name)
		cells = append(cells, previewOf(content, previewBytes))
	}
	return cells
}

// others returns the offered fields that are not chosen. The scan must have ended.
func (c *fieldColumns) others() []string {
	return slices.DeleteFunc(slices.Clone(c.offered), func(name string) bool { return slices.Contains(c.chosen, name) })
}
