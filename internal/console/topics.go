package console

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

func topicRoutes() []route {
	return []route{
		get("/console/topics", listTopics),
		post("/console/topic/delete", deleteTopic, nil),
	}
}

func listTopics(r *request) error {
	all, err := r.adm.ListTopics(r.ctx)
	if err != nil {
		return err
	}
	var data struct {
		Rows  []kadm.TopicDetail
		Pager pager
	}
	found := slices.DeleteFunc(all.Sorted(), func(t kadm.TopicDetail) bool { return !r.matches(t.Topic) })
	data.Rows, data.Pager = paginate(r, found)
	return r.render(page{Template: "topics", Section: "topics", Title: "Topics", Data: data})
}

func deleteTopic(r *request) error {
	name := r.arg("name")
	err := r.confirm(confirmation{
		Section: "topics", Title: "Delete topic " + name + "?", Button: "Delete topic", Type: name,
		Text: "All its records are deleted. This cannot be undone.", Cancel: "/console/topics",
	})
	if err != nil {
		return err
	}
	if deleted, err := r.adm.DeleteTopic(r.ctx, name); err != nil {
		return withMessage(err, deleted.ErrMessage)
	}
	return r.done("/console/topics", "Deleted topic %s.", name)
}
