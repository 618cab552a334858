package storageadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/private"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// rejectionsTimeout covers a broker's wait for the side tables of other callers.
const rejectionsTimeout = time.Minute

var (
	// ErrNoTable says that a table does not exist, or that the caller may not know of it.
	ErrNoTable = errors.New(`there is no such table; "ottla table list" shows the tables`)

	errCannotViewTables = errors.New(`the broker's version cannot show tables with their columns and rejected ` +
		`records; upgrade it, or use "ottla storage status"`)
)

// TableList is the JSON output of `ottla table list`.
type TableList struct {
	Tables   []TableStatus `json:"tables"`
	Warnings []string      `json:"warnings"`
	Missing  []string      `json:"missing"` // why the result is incomplete, one line for each cause
}

// TableView is one table. Content is nil before its first commit, during its drop, and if Missing says why.
type TableView struct {
	TableStatus
	Content           *status.TableContent
	Warnings, Missing []string
}

// ListTables returns the tables that the caller may see.
func ListTables(ctx context.Context, cl *kgo.Client) (*TableList, error) {
	list, _, err := askTables(ctx, cl, status.TableQuestion{})
	return list, admin.Cannot("list tables", err, "")
}

// ViewTable returns the table with that name in the catalog. With rejections, it needs the right to read the table.
func ViewTable(ctx context.Context, cl *kgo.Client, name string, rejections bool) (*TableView, error) {
	list, content, err := askTables(ctx, cl, status.TableQuestion{Name: name, Rejections: rejections})
	switch {
	case err == nil && len(list.Tables) == 0 && len(list.Missing) > 0:
		err = JoinLines(list.Missing)
	case err == nil && len(list.Tables) == 0:
		err = ErrNoTable
	}
	if err != nil {
		err = admin.Cannot("describe table "+protocol.Printable(name), err, "")
		return nil, admin.Needs(admin.Needs(err, "read", "topic", name), "alter", "cluster")
	}
	// A deleted topic's table keeps its name until the first commit of a successor.
	at := max(slices.IndexFunc(list.Tables, func(t TableStatus) bool { return t.Location != "" }), 0)
	v := &TableView{list.Tables[at], content, list.Warnings, list.Missing}
	if content == nil && !v.Dropping && v.Committer >= 0 && (!v.Loaded && v.State != tableOK || v.Snapshots > 0) {
		v.Missing = append(v.Missing, fmt.Sprintf("node %d has not loaded the table", v.Committer))
	}
	return v, nil
}

// askTables asks all live brokers, because only they know which of them commits a table.
func askTables(ctx context.Context, cl *kgo.Client, q status.TableQuestion) (*TableList, *status.TableContent, error) {
	layout := &storageLayout{modes: map[string]string{}, tabled: map[protocol.TopicPartition]leadership{}}
	metadata, err := readTableTopics(ctx, cl, layout, q.Name)
	if err != nil {
		return nil, nil, err
	}
	call := admin.TaggedCall[status.TableAnswer]{Tag: private.TablesTag, Timeout: admin.ReportTimeout,
		Ignored: errCannotViewTables}
	if q.Rejections {
		call.Timeout = rejectionsTimeout
	}
	type reply struct {
		status.TableAnswer
		err error
	}
	replies := async.Map(layout.live, func(id int32) (r reply) {
		r.TableAnswer, r.err = call.Send(ctx, cl.Broker(int(id)), q)
		return r
	})
	var (
		content *status.TableContent
		answers []storageAnswer
		raised  []finding.Raised
		names   []string
		silent  admin.Causes[int32]
	)
	for i, r := range replies {
		node := layout.live[i]
		for _, denial := range []error{kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed} {
			if errors.Is(r.err, denial) {
				return nil, nil, denial // without the broker's text, so that admin.Cannot explains it
			}
		}
		if _, isSilent := errors.AsType[*admin.NoAnswerError](r.err); isSilent {
			r.err = errors.New("no answer") // so that one line names all such nodes
		}
		if r.err != nil {
			silent.Add(r.err.Error(), node)
			continue
		}
		for _, topic := range metadata.Topics {
			if mode := r.Modes[*topic.Topic]; mode != "" {
				layout.addTopic(topic, map[string]string{config.IcebergMode: mode})
			}
		}
		if r.Content != nil {
			content = r.Content
		}
		b := &status.Broker{InUse: true, Tables: r.Tables, TablePartitions: r.Partitions}
		answers = append(answers, storageAnswer{Response: status.Response{Broker: b}, node: node})
		raised, names = append(raised, health.OfStore(health.Store{Node: node, Broker: b})...), append(names, r.Names...)
	}
	list := &TableList{Warnings: layout.downWarnings(), Missing: append([]string{}, silent.Lines(admin.NodeList)...)}
	if len(answers) == 0 {
		return nil, nil, errors.Join(JoinLines(slices.Concat(list.Missing, list.Warnings)), ctx.Err())
	}
	tables, unknown := describeTables(layout, answers)
	list.Tables, list.Missing = tables, append(list.Missing, unknown...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !slices.ContainsFunc(tables, func(t TableStatus) bool { return t.Name == name }) {
			list.Missing = append(list.Missing, "table "+name+": "+committerProblem(nil))
		}
	}
	for _, f := range finding.List(withoutEvents(raised), "") {
		list.Warnings = append(list.Warnings, protocol.Printable(f.Message))
	}
	return list, content, ctx.Err()
}

// readTableTopics reads the brokers into layout, and returns the metadata of one topic or of all.
func readTableTopics(
	ctx context.Context, cl *kgo.Client, layout *storageLayout, topic string,
) (*kmsg.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, storageCheckTimeout)
	defer cancel()
	if err := layout.readBrokers(ctx, cl); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrMetadataRequest()
	if topic != "" {
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	}
	return req.RequestWith(ctx, cl)
}

// FlatColumns returns the columns and their parts in one list, with dotted names.
func (v *TableView) FlatColumns() (flat []status.Column) {
	var add func(prefix string, columns []status.Column)
	add = func(prefix string, columns []status.Column) {
		for _, c := range columns {
			flat = append(flat, status.Column{Name: prefix + c.Name, Type: c.Type, Required: c.Required})
			add(prefix+c.Name+".", c.Fields)
		}
	}
	if v.Content != nil {
		add("", v.Content.Columns)
	}
	return flat
}

// RejectionNotes says what the groups of a summary leave out, except for its Error.
func RejectionNotes(r *status.Rejections) (notes []string) {
	if r.Read < r.Total {
		notes = append(notes, fmt.Sprintf("the broker has read only %d of the %d rejected records, and the counts are "+
			"of those", r.Read, r.Total))
	}
	if r.Other > 0 {
		notes = append(notes, "further reasons are not shown, for "+admin.Quantity(int(r.Other), "record"))
	}
	return notes
}
