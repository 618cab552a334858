package decide

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/tableconfig"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tablePrincipal tells a TableRequest from a MirrorRequest.
const tablePrincipal = "table"

// TableRequest returns the request that has the controller swap an Iceberg table. A refusal is the error of Submit:
// INVALID_UPDATE_VERSION if the table is no longer the one that the sender has seen. A repeated change succeeds
// until the next one replaces it. As with MirrorRequest, a client cannot make a broker pass one on.
func TableRequest(c state.Change) kmsg.Request {
	data, err := json.Marshal(c)
	if err != nil {
		panic(err) // every value of a Change has a JSON form
	}
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(tablePrincipal), RequestData: data}
}

// changeTable decides a TableRequest.
func (d *decision) changeTable(req *kmsg.EnvelopeRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfTables, "An Iceberg table"); err != nil {
		return Outcome{}, err
	}
	var c state.Change
	if err := json.Unmarshal(req.RequestData, &c); err != nil {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "The change of a table is malformed: %v.", err)
	}
	if c.Closing != nil {
		d.changeClosing(c.ID, *c.Closing)
		return d.outcome(req.ResponseKind(), false)
	}
	if c.Next != nil && (c.Next.ID != c.ID || c.Next.Version <= c.Version || c.Next.Directory == "") {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest,
			"The change of a table needs the same topic id, a higher version and a directory.")
	}
	if err := d.swapTable(c); err != nil {
		return Outcome{}, err
	}
	return d.outcome(req.ResponseKind(), false)
}

func (d *decision) swapTable(c state.Change) error {
	was := d.view.Table(c.ID)
	if was != nil && c.Next != nil {
		c.Next.Renamed = was.Renamed
	}
	switch {
	case was.Equal(c.Next):
		return nil // a retry
	case was == nil && c.Version == 0:
		return d.createTable(c.Next)
	case was == nil || was.Directory != c.Directory:
		return protocol.Errorf(kerr.InvalidUpdateVersion, "The table in %s is not the topic's current one.", c.Directory)
	case was.Version != c.Version:
		return protocol.Errorf(kerr.InvalidUpdateVersion, "Table %s is at version %d, not %d.",
			was.Name(), was.Version, c.Version)
	case c.Next != nil:
		return d.replaceTable(was, c.Next)
	case !was.Dropped:
		return protocol.Errorf(kerr.InvalidRequest, "Table %s must be dropped before it is removed.", was.Name())
	}
	d.endClosing(c.ID)
	d.records = append(d.records, d.view.TableRemovalRecords(c.ID)...)
	return nil
}

func (d *decision) createTable(t *state.Table) error {
	switch topic := d.view.TopicByID(t.ID); {
	case topic == nil || topic.Name != t.Topic:
		return protocol.Errorf(kerr.UnknownTopicID, "Topic %s has been deleted.", t.Topic)
	case !d.hasTableMode(topic):
		return protocol.Errorf(kerr.InvalidRequest, "Topic %s has %s=disabled.", t.Topic, config.IcebergMode)
	}
	if old := d.view.TableNamed(t.Topic); old != nil {
		d.renameTable(*old)
	}
	t.Renamed = ""
	d.records = append(d.records, image.TableRecord(t))
	return nil
}

// renameTable frees the name of a deleted topic's table. The table never gets the name back, so a repeated drop of
// its successor cannot hit it.
func (d *decision) renameTable(t state.Table) {
	first := fmt.Sprintf("%s_deleted_%x", t.Topic, t.ID[:4])
	t.Renamed = first
	for n := 2; d.view.TableNamed(t.Renamed) != nil; n++ {
		t.Renamed = fmt.Sprintf("%s_%d", first, n)
	}
	d.records = append(d.records, image.TableRecord(&t))
}

func (d *decision) replaceTable(was, next *state.Table) error {
	switch {
	case next.Topic != was.Topic || next.Directory != was.Directory:
		return protocol.Errorf(kerr.InvalidRequest, "The topic and directory of table %s cannot change.", was.Name())
	case was.Dropped && !next.Dropped:
		return protocol.Errorf(kerr.InvalidRequest, "Table %s is dropped, which cannot be undone.", was.Name())
	case next.Dropped && !was.Dropped && d.hasTableMode(d.view.TopicByID(was.ID)):
		return protocol.Errorf(kerr.InvalidRequest,
			"Table %s cannot be dropped while its topic writes to it. Set %s=disabled, or delete the topic.",
			was.Name(), config.IcebergMode)
	}
	if topic := d.view.TopicByID(was.ID); !was.HasBegun() && d.hasTableMode(topic) {
		overrides := d.view.Config(config.Topic, topic.Name)
		if next.CheckUpsertMode(tableconfig.Of(overrides).UpsertMode(config.TableMode(overrides))) != nil {
			return protocol.Errorf(kerr.InvalidUpdateVersion, "The first rows of table %s were written with another %s "+
				"or %s than the topic has.", was.Name(), tableconfig.Upsert, config.IcebergMode)
		}
	}
	d.records = append(d.records, image.TableRecord(next))
	return nil
}
