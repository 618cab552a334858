package decide

// This file keeps a topic until its Iceberg table has all records. See state.Closing.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
)

// closeForTable returns nil if a topic may be deleted. Otherwise it begins a Closing, and returns REQUEST_TIMED_OUT
// for the caller to ask again.
func (d *decision) closeForTable(topic *image.Topic) error {
	if !d.hasTableMode(topic) || d.view.MetadataLevel() < record.LevelOfCustody {
		return nil
	}
	closing, table := d.view.TableClosing(topic.ID), d.view.Table(topic.ID)
	if closing != nil && closing.Drained {
		return nil
	}
	if closing == nil && table != nil && !table.Dropped { // only an existing table is sure to have a committer
		d.records = append(d.records, d.view.TableClosingRecords(topic.Name, &state.Closing{Since: d.At})...)
	}
	return protocol.Errorf(kerr.RequestTimedOut,
		"Topic %s is not deleted yet, because its Iceberg table may lack records. Try again.", topic.Name)
}

// changeClosing takes a committer's outcome. It ignores that of an earlier Closing.
func (d *decision) changeClosing(id protocol.TopicID, outcome state.Closing) {
	switch current := d.view.TableClosing(id); {
	case current == nil || current.Since != outcome.Since:
	case outcome.Drained:
		d.records = append(d.records, d.view.TableClosingRecords(d.view.TopicByID(id).Name, &outcome)...)
	default:
		d.endClosing(id)
	}
}

func (d *decision) endClosing(id protocol.TopicID) {
	if d.view.TableClosing(id) != nil {
		d.records = append(d.records, d.view.TableClosingRecords(d.view.TopicByID(id).Name, nil)...)
	}
}
