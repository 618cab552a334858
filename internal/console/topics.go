package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

const topicsPath, topicPath = Prefix + "topics", Prefix + "topic"

func topicRoutes() []route {
	return []route{
		get(topicsPath, listTopics),
		get(topicsPath+"/new", showNewTopic),
		post(topicsPath+"/new", createTopic, showNewTopic),
		get(topicPath, withTopic(showTopic)),
		post(topicPath+"/partitions", withTopic(addPartitions), withTopic(showTopic)),
		post(topicPath+"/delete", withTopic(deleteTopic), nil),
		get(topicPath+"/trim", withTopic(showTrim)),
		post(topicPath+"/trim", withTopic(trimTopic), withTopic(showTrim)),
		get(topicPath+"/replication", withTopic(showReplication)),
		post(topicPath+"/replication", withTopic(changeReplication), withTopic(showReplication)),
		get(topicPath+"/charts", withTopic(showTopicCharts)),
		get(topicPath+"/consumers", withTopic(showTopicConsumers)),
		get(topicPath+"/config", withTopic(showTopicConfig)),
		post(topicPath+"/config", withTopic(changeTopicConfig), withTopic(showTopicConfig)),
		get(recordsPath, withTopic(browseRecords)),
		download(recordsPath+"/download", exportRecords),
		get(copyPath, showCopy),
		post(copyPath, copyRecords, showCopy),
		get(topicPath+"/record", showRecord),
		get(topicPath+"/record/download", downloadRecord),
		get(topicPath+"/produce", withTopic(showProduce)),
		post(topicPath+"/produce", withTopic(produceRecord), withTopic(showProduce)),
	}
}

// topicPage is the frame of a topic's pages. current is the path of the tab to mark.
func topicPage(t *topicLayout, template, current string, data any) page {
	p := page{Template: template, Section: "topics", Title: t.Name, Crumbs: []crumb{{"Topics", topicsPath}}, Data: data}
	for _, view := range [][2]string{
		{"Partitions", topicPath}, {"Records", recordsPath}, {"Consumers", topicPath + "/consumers"},
		{"Table", topicTablePath}, {"Charts", topicPath + "/charts"}, {"Configuration", topicPath + "/config"},
	} {
		p.Tabs = append(p.Tabs, tab{view[0], link(view[1], "name", t.Name), view[1] == current})
	}
	return p
}

func showTopic(r *request, t *topicLayout) error {
	r.readDetails(t)
	rows, pages := paginate(r, sorted(r, slices.Clone(t.Partitions), partitionColumns()))
	mirrored := mirroradmin.MirroredAmong(r.ctx, r.client, []string{t.Name})
	var remedies []remedy.Remedy
	for _, m := range mirrored {
		remedies = append(remedies, remedy.MirrorStatus.On(m.Mirror))
	}
	p := topicPage(t, "topic", topicPath, struct {
		Topic      *topicLayout
		Rows       []*partitionLayout
		Pager      pager
		MirrorNote []string
		Remedies   []remedy.Remedy
	}{t, rows, pages, mirroradmin.ExplainMirrored(mirrored), remedies})
	p.Subtitle = strings.TrimSpace(p.Subtitle + r.earlierTopicNote(t.Name))
	return r.render(p)
}

func showNewTopic(r *request) error {
	return r.render(page{
		Template: "topic_new", Section: "topics", Title: "Create topic", Crumbs: []crumb{{"Topics", topicsPath}},
	})
}

func createTopic(r *request) error {
	name := strings.TrimSpace(r.field("name"))
	partitions, partitionsErr := intOrDefault("The number of partitions", r.field("partitions"), math.MaxInt32)
	replicas, replicasErr := intOrDefault("The replication factor", r.field("replicas"), math.MaxInt16)
	pairs, configsErr := parseNameValueLines("Other configs", r.field("configs"))
	if err := cmp.Or(partitionsErr, replicasErr, configsErr); err != nil {
		return err
	}
	configs := map[string]*string{}
	for _, config := range []string{"cleanup.policy", "retention.ms", "ottla.iceberg.mode"} {
		if value := r.field(config); value != "" {
			configs[config] = &value
		}
	}
	for _, pair := range pairs {
		if configs[pair[0]] != nil {
			return badInput("The form gives %s twice. Remove one of the values.", protocol.Printable(pair[0]))
		}
		configs[pair[0]] = new(admin.ConfigValue(pair[0], strings.TrimSpace(pair[1])))
	}
	if created, err := r.adm.CreateTopic(r.ctx, int32(partitions), int16(replicas), configs, name); err != nil {
		return admin.ToCreate.Topic(name).Cannot("create topic", err, created.ErrMessage)
	}
	next := link(topicPath, "name", name)
	if r.arg("first") != "" {
		next = firstStepsPath
	}
	return r.done(next, "Created topic %s.", name)
}

// intOrDefault reads a positive number. An empty field gives -1, which asks for the broker's default.
func intOrDefault(label, text string, most int64) (int64, error) {
	if strings.TrimSpace(text) == "" {
		return -1, nil
	}
	return parseInt(label, text, 1, most)
}

// parseNameValueLines reads a text area that has one name=value on each line.
func parseNameValueLines(label, text string) (pairs [][2]string, _ error) {
	for i, line := range strings.Split(text, "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, found := strings.Cut(strings.TrimSuffix(line, "\r"), "=")
		if name = strings.TrimSpace(name); !found || name == "" {
			return nil, badInput("%s: line %d must have the form name=value.", label, i+1)
		}
		pairs = append(pairs, [2]string{name, value})
	}
	return pairs, nil
}

func addPartitions(r *request, t *topicLayout) error {
	total, err := parseInt("The new number of partitions", r.field("total"), int64(len(t.Partitions))+1, math.MaxInt32)
	if err != nil {
		return err
	}
	back := link(topicPath, "name", t.Name)
	err = r.confirm(confirmation{
		Section: "topics", Title: fmt.Sprintf("Grow %s to %s?", t.Name, plural(total, "partition")),
		Text: "Partitions cannot be removed again. Producers will send many keys to other partitions than before, " +
			"so the order of a key's records is not kept across this change.",
		Button: "Add partitions", Cancel: back,
	})
	if err != nil {
		return err
	}
	grown, err := r.adm.UpdatePartitions(r.ctx, int(total), t.Name)
	if err = cmp.Or(err, grown[t.Name].Err); err != nil {
		return admin.ToAlter.Topic(t.Name).Cannot("add partitions to topic", err, grown[t.Name].ErrMessage)
	}
	return r.done(back, "Topic %s has %s.", t.Name, plural(total, "partition"))
}

func deleteTopic(r *request, t *topicLayout) error {
	listed, err := trashadmin.Foresee(r.ctx, r.client, trash.Request{Deleting: []string{t.Name}})
	outlook, isAtRisk := trashadmin.OutlookOf(t.Name, listed, err), listed.Risks[t.Name] != ""
	question := confirmation{
		Section: "topics", Title: "Delete topic " + t.Name + "?", Button: "Delete topic", Type: t.Name,
		Text: "The topic is deleted with all its records and the offsets that groups have committed for it. " +
			asSentence(outlook) + ".",
		Cancel: link(topicPath, "name", t.Name),
	}
	if listed.KeepMs > 0 && !isAtRisk {
		question.Option = "Skip the trash, and erase it now"
	}
	if err := r.confirmDeletion(t, question); err != nil {
		return err
	}
	options := storageadmin.DeleteOptions{Purge: r.field("option") != ""}
	results, err := storageadmin.DeleteTopics(r.ctx, r.client, options, t.Name)
	if err := cmp.Or(err, results[t.Name].Err); err != nil {
		return err
	}
	switch {
	case !results[t.Name].InTrash:
		outlook = trashadmin.NotKept
	case !isAtRisk:
		return r.done(topicsPath, "Deleted topic %s. You can restore it from the trash.", t.Name)
	}
	return r.done(topicsPath, "Deleted topic %s; %s.", t.Name, outlook)
}
