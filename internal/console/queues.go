package console

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/loss"
	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

func queueRoutes() []route {
	return []route{
		get("/console/queues", listQueues),
		get("/console/queues/new", showNewQueue),
		post("/console/queues/new", createQueue, showNewQueue),
		get("/console/queue", withQueue(showQueue)),
		get("/console/queue/charts", withGroup(queuesSection.showCharts)),
		get("/console/queue/explain", withQueue(explainQueueRecord)),
		post("/console/queue/unblock", unblockKey, nil),
		get("/console/queue/members", withGroup(queuesSection.showMembers)),
		get("/console/queue/configs", withGroup(queuesSection.showConfigs)),
		post("/console/queue/configs", queuesSection.saveConfigs, withGroup(queuesSection.showConfigs)),
		get("/console/queue/dead-letters", withQueue(showDeadLetters)),
		post("/console/queue/dead-letters", handleChosenLetters, withQueue(showDeadLetters)),
		post("/console/queue/dead-letter-topic", addDeadLetterTopic, withQueue(showDeadLetters)),
		post("/console/queue/redrive", redrive, withQueue(showDeadLetters)),
		post("/console/queue/delete", deleteQueue, nil),
	}
}

var queuesSection = groupSection{"queues", "Queues", "/console/queue", [][2]string{
	{"Overview", ""}, {"Charts", "/charts"}, {"Find a record", "/explain"}, {"Dead letters", "/dead-letters"},
	{"Members", "/members"}, {"Configs", "/configs"},
}}

type queueRow struct {
	Name    string
	Queue   *groupadmin.Queue // nil with a Problem
	Total   sharestatus.Partition
	Topics  string
	Problem *problem
}

// Incomplete reports whether a partition is missing from Total.
func (q queueRow) Incomplete() bool {
	failed := func(p groupadmin.QueuePartition) bool { return p.Error != "" }
	return q.Queue != nil && slices.ContainsFunc(q.Queue.Partitions, failed)
}

// Count shows one of the counts of Total: as a lower bound if a partition is missing from it.
func (q queueRow) Count(n int64) string {
	switch {
	case !q.Incomplete():
		return formatCount(n)
	case n == 0:
		return "–"
	}
	return "≥ " + formatCount(n)
}

func (r *request) describeQueue(name string) queueRow {
	q, err := groupadmin.DescribeQueue(r.ctx, r.client, name)
	if err != nil {
		return queueRow{Name: name, Problem: r.problemOf(err)}
	}
	return queueRow{Name: name, Queue: q, Total: q.Total(), Topics: admin.Abbreviate(q.Topics)}
}

func (r *request) describeQueues(listed []groupadmin.ListedGroup) []queueRow {
	return async.Map(listed, func(g groupadmin.ListedGroup) queueRow { return r.describeQueue(g.Group) })
}

func listQueues(r *request) error {
	all, err := groupadmin.ListQueues(r.ctx, r.client)
	if err := r.tolerate(err); err != nil {
		return err
	}
	data := describedList[groupadmin.ListedGroup, queueRow]{
		listed: listedGroupColumns(), described: queueColumns(), describe: r.describeQueues, batch: pageSize,
	}.page(r, slices.DeleteFunc(all, func(g groupadmin.ListedGroup) bool { return !r.matches(g.Group) }))
	return r.render(page{Template: "queues", Section: "queues", Title: "Queues", Data: data,
		Subtitle: "Share groups, whose consumers take and acknowledge records one by one."})
}

// findQueue is findGroup for a share group.
func (r *request) findQueue() (groupadmin.ListedGroup, error) {
	g, err := r.findGroup()
	if err == nil && g.Type != "share" {
		err = notFound("%s is a %s group, not a queue.", protocol.Printable(g.Group), g.Type)
	}
	return g, err
}

func showQueue(r *request, g groupadmin.ListedGroup) (err error) {
	var body struct {
		queueRow
		Findings    []groupadmin.QueueFinding
		Unexplained *problem
		Partitions  listing[groupadmin.QueuePartition]
	}
	if body.queueRow = r.describeQueue(g.Group); body.Problem != nil {
		return body.Problem
	}
	body.Partitions = paged(r, sorted(r, body.Queue.Partitions, queuePartitionColumns()))
	body.Findings, err = groupadmin.ExplainQueue(r.ctx, r.client, g.Group, groupadmin.QueueQuestion{})
	body.Unexplained = r.problemOf(err)
	return renderGroup(r, queuesSection, "queue", g, body)
}

// explainQueueRecord says what the record with an offset or a key is waiting for.
func explainQueueRecord(r *request, g groupadmin.ListedGroup) error {
	var findings []groupadmin.QueueFinding
	var failed int64 // records that block their keys
	question, err := r.queueQuestion()
	if err == nil && (question.Offset != nil || question.Key != nil) {
		findings, err = groupadmin.ExplainQueue(r.ctx, r.client, g.Group, question)
		failed = r.describeQueue(g.Group).Total.Failed
	}
	r.problem = r.problemOf(refusal(err))
	return renderGroup(r, queuesSection, "queue_explain", g, struct {
		listing[groupadmin.QueueFinding]
		Failed int64
	}{paged(r, findings), failed})
}

// unblockKey retries or gives up the failed record that the query names.
func unblockKey(r *request) error {
	name, retry := r.arg("name"), r.field("retry") != ""
	question, err := r.queueQuestion()
	if err == nil && question.Offset == nil && question.Key == nil {
		err = badInput("Give an offset or a key.")
	}
	if err == nil && !retry {
		err = r.confirm(confirmation{
			Section: "queues", Title: "Give up the failed record?", Button: "Give up",
			Cancel: link("/console/queue", "name", name),
			Text: "It becomes a dead letter if the queue keeps them, and is dropped otherwise. The later records of its " +
				"key are then delivered.",
		})
	}
	if err != nil {
		return err
	}
	p, err := groupadmin.UnblockQueue(r.ctx, r.client, name, question, retry)
	if err != nil {
		return refusal(err)
	}
	return r.done(link("/console/queue", "name", name), "Unblocked offset %d of %s-%d.", p.Status.Explanation.Offset,
		p.Topic, p.Partition)
}

func (r *request) queueQuestion() (groupadmin.QueueQuestion, error) {
	question := groupadmin.QueueQuestion{Topic: strings.TrimSpace(r.arg("topic"))}
	if text := r.arg("partition"); text != "" {
		n, err := parseInt("The partition", text, 0, math.MaxInt32)
		if err != nil {
			return question, err
		}
		question.Partition = new(int32(n))
	}
	switch offset, key := r.arg("offset"), r.arg("key"); {
	case offset != "" && key != "":
		return question, badInput("Give an offset or a key, not both.")
	case offset != "":
		n, err := parseInt("The offset", offset, 0, math.MaxInt64)
		question.Offset = &n
		return question, err
	case key != "":
		question.Key = []byte(key)
	}
	return question, nil
}

func showNewQueue(r *request) error {
	return r.render(page{Template: "queue_new", Section: "queues", Title: "Create queue",
		Crumbs: []crumb{{"Queues", "/console/queues"}}})
}

// queueFeatures maps the checkboxes of the form to group configs.
var queueFeatures = map[string][2]string{
	"no-delay": {"ottla.share.delay.enable", "false"},
	"no-ttl":   {"ottla.share.ttl.enable", "false"},
	"priority": {"ottla.share.priority.enable", "true"},
	"order":    {"ottla.share.order", "key"},
	"backoff":  {"share.release.backoff.mode", "exponential"},
}

func createQueue(r *request) error {
	spec := groupadmin.QueueSpec{
		Name: strings.TrimSpace(r.field("name")), Topic: strings.TrimSpace(r.field("topic")),
		NoDeadLetters: r.field("dead-letters") == "", Configs: map[string]string{},
	}
	if spec.Name == "" {
		return badInput("The queue needs a name.")
	}
	if text := r.field("partitions"); text != "" {
		n, err := parseInt("Partitions", text, 1, math.MaxInt32)
		if err != nil {
			return err
		}
		spec.Partitions = int32(n)
	}
	if text := r.field("lock-seconds"); text != "" {
		seconds, err := parseInt("The lock duration in seconds", admin.ConfigValue("seconds", text), 1, 12*60*60)
		if err != nil {
			return err
		}
		spec.Configs["share.record.lock.duration.ms"] = fmt.Sprint(seconds * 1000)
	}
	if text := r.field("max-deliveries"); text != "" {
		limit, err := parseInt("Deliveries", text, 1, math.MaxInt32)
		if err != nil {
			return err
		}
		spec.Configs["share.delivery.count.limit"] = fmt.Sprint(limit)
	}
	for checkbox, setting := range queueFeatures {
		if r.field(checkbox) != "" {
			spec.Configs[setting[0]] = setting[1]
		}
	}
	if filter := strings.TrimSpace(r.field("filter")); filter != "" {
		spec.Configs["ottla.share.filter"] = filter
	}
	// CreateQueue would change the configs of a queue that exists.
	if _, err := groupadmin.FindGroup(r.ctx, r.client, spec.Name); err == nil {
		return badInput("A group named %s exists.", protocol.Printable(spec.Name))
	} else if !errors.Is(err, kerr.GroupIDNotFound) && !denied(err) {
		return admin.ToDescribe.Group(spec.Name).Cannot("check that no group is named", err, "")
	}
	question := confirmation{Section: "queues", Title: "Create the queue?", Button: "Create queue", Cancel: r.linkWith()}
	err := r.confirmLoss(question, func() []string { return loss.ForecastQueue(r.ctx, r.client, spec, nil) })
	if err != nil {
		return err
	}
	created, err := groupadmin.CreateQueue(r.ctx, r.client, spec)
	if err != nil {
		return refusal(err)
	}
	return r.done(link("/console/queue", "name", spec.Name), "Created the queue. Producers write to topic %s.",
		created.Topic)
}

func deleteQueue(r *request) error {
	name := protocol.Printable(r.arg("name"))
	err := r.confirm(confirmation{
		Section: "queues", Title: fmt.Sprintf("Delete queue %s?", name), Button: "Delete queue",
		Text: "Its configs are deleted, and it forgets which records are finished. This cannot be undone. " +
			"Its topic and its dead-letter topic stay. " +
			"A queue with members cannot be deleted, but one that SQS workers or push use can.",
		Cancel: link("/console/queue", "name", r.arg("name")),
	})
	if err != nil {
		return err
	}
	if err := groupadmin.DeleteQueue(r.ctx, r.client, r.arg("name")); err != nil {
		return err
	}
	return r.done("/console/queues", "Deleted queue %s.", name)
}
