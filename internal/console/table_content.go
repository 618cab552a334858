package console

import (
	"errors"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage/status"
)

// tableContent is the part of the Table tab that needs Read on the topic.
type tableContent struct {
	Columns []status.Column
	Groups  []status.RejectionGroup
	Notes   []string // what Groups leave out
	Absent  string   // why there is nothing to show
}

// read returns the topic's table, or nil if it is not known.
func (c *tableContent) read(r *request, topic string) *storageadmin.TableView {
	v, err := storageadmin.ViewTable(r.ctx, r.client, topic, true)
	switch {
	case denied(err):
		c.Absent = "To see the table’s columns and rejected records, you need the permission Read on the topic."
		return nil
	case errors.Is(err, storageadmin.ErrNoTable) || (err == nil && v.TopicDeleted):
		return nil
	case err != nil:
		c.Absent = asSentence(admin.PlainText(err.Error()))
		return nil
	case v.Content == nil || v.Content.Rejections == nil:
		if len(v.Missing) > 0 {
			c.Absent = "The columns and rejected records are not known: " + admin.PlainText(v.Missing[0]) + "."
		}
		return v
	}
	rejections := v.Content.Rejections
	c.Columns, c.Groups = v.FlatColumns(), rejections.Groups
	for _, note := range storageadmin.RejectionNotes(rejections) {
		c.Notes = append(c.Notes, asSentence(note))
	}
	if rejections.Error != "" {
		c.Notes = append(c.Notes, asSentence("cannot read the side table: "+rejections.Error))
	}
	return v
}
