package console

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/nullable"
	"ottla/internal/registry/api"
)

const storagePath, topicTablePath = Prefix + "storage", topicPath + "/table"

func storageRoutes() []route {
	return []route{
		get(storagePath, showStorage), get(topicTablePath, withTopic(showTopicTable)),
		get(topicTablePath+"/infer", withTopic(proposeSchema)), get(storagePath+"/backup", listBackup),
	}
}

// tableRow is an Iceberg table, for the templates in shared/table.html.
type tableRow struct{ storageadmin.TableStatus }

// Lag is in records, and -1 if it is not known.
func (t tableRow) Lag() int64 {
	return nullable.Or(t.LagRecords, -1)
}

// LagTime needs a Lag that is known.
func (t tableRow) LagTime() time.Duration   { return time.Duration(*t.LagMs) * time.Millisecond }
func (t tableRow) CommitAge() time.Duration { return time.Duration(t.CommitAgeMs) * time.Millisecond }

func tableColumns() columns[tableRow] {
	return columns[tableRow]{
		"name":     func(t tableRow) sortKey { return byText(t.Name) },
		"state":    func(t tableRow) sortKey { return byFirst(t.State.Troubled(), t.Lag() < 0) },
		"rows":     func(t tableRow) sortKey { return byNumber(t.Rows).onlyIf(t.Loaded) },
		"rejected": func(t tableRow) sortKey { return byNumber(t.Rejected).onlyIf(t.Loaded) },
		"size":     func(t tableRow) sortKey { return byNumber(t.Bytes).onlyIf(t.Loaded) },
		"lag":      func(t tableRow) sortKey { return byNumber(t.Lag()) },
	}
}

// storageNotes lists what is wrong or not known.
func storageNotes(s *storageadmin.StorageStatus) []string {
	notes := slices.Concat(s.Missing, s.Warnings)
	for i, note := range notes {
		notes[i] = asSentence(admin.PlainText(note))
	}
	return notes
}

func busiestTopics(all []storageadmin.TopicCost) []storageadmin.TopicCost {
	const shown = 100
	slices.SortStableFunc(all, func(a, b storageadmin.TopicCost) int { return cmp.Compare(b.BytesPerSecond, a.BytesPerSecond) })
	return all[:min(len(all), shown)]
}

func showStorage(r *request) error {
	p := page{Template: "storage", Section: "storage", Title: "Storage"}
	s, err := storageadmin.DescribeStorage(r.ctx, r.client, "")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.Brokers, storageadmin.StorageBroker.HasDirectory) {
		s.TopicCosts = nil // they are at the prices of S3
	}
	var tables []tableRow
	for i := range s.Tables {
		tables = append(tables, tableRow{s.Tables[i]})
	}
	p.Data = struct {
		Status *storageadmin.StorageStatus
		Tables listing[tableRow]
		Costs  []storageadmin.TopicCost
		Notes  []string
	}{s, paged(r, sorted(r, tables, tableColumns())), busiestTopics(s.TopicCosts), storageNotes(s)}
	return r.render(p)
}

// topicTable is the data of a topic's Table tab.
type topicTable struct {
	Topic    *topicLayout
	Table    *tableRow // nil if the topic has none, or if Denied
	Denied   bool      // the topic has a table, but the user may neither read it nor describe the cluster
	Content  tableContent
	Notes    []string
	Catalog  string // its URL, as this browser reaches the node
	NoSchema bool   // the subject of its values is known to have no version
}

func showTopicTable(r *request, t *topicLayout) error {
	r.readRemoteSizes(t.Partitions) // for the badges
	data := topicTable{Topic: t, Catalog: "http://" + r.http.Host + "/iceberg"}
	if r.http.TLS != nil {
		data.Catalog = "https://" + r.http.Host + "/iceberg"
	}
	switch s, err := storageadmin.DescribeStoredTopic(r.ctx, r.client, t.Name); {
	case errors.Is(err, storageadmin.ErrNotStored):
	case denied(err):
		if v := data.Content.read(r, t.Name); v != nil {
			data.Table = &tableRow{v.TableStatus}
			data.Notes = storageNotes(&storageadmin.StorageStatus{Missing: v.Missing, Warnings: v.Warnings})
			break
		}
		if modes, modesErr := storageadmin.TableModes(r.ctx, r.client, t.Name); len(modes) == 0 {
			return errors.Join(err, modesErr)
		}
		data.Denied = true
	case err != nil:
		return err
	default:
		if i := slices.IndexFunc(s.Tables, func(t storageadmin.TableStatus) bool { return !t.TopicDeleted }); i >= 0 {
			data.Table, data.Notes = &tableRow{s.Tables[i]}, storageNotes(s)
			data.Content.read(r, t.Name)
		}
	}
	if !t.Internal {
		_, err := impatient(r.registry()).Versions(r.ctx, t.Name+"-value", false)
		data.NoSchema = api.CodeOf(err) == api.SubjectNotFound
	}
	return r.render(topicPage(t, "topic_table", topicTablePath, data))
}

// confirmDeletion is confirmFor for the deletion of a topic's records, which its table must get first.
func (r *request) confirmDeletion(t *topicLayout, c confirmation) error {
	modes, err := storageadmin.TableModes(r.ctx, r.client, t.Name)
	if err != nil {
		return err
	}
	if len(modes) > 0 {
		c.Text += " The topic’s Iceberg table first gets the records that it lacks. " +
			"This deletion removes none of its rows."
	}
	return r.confirm(c)
}
