package iceberg

// This file answers `ottla table` and the console, under the ACLs of the tables' topics.

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/private"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// hiddenCause replaces an error, which may reveal the store's settings.
const hiddenCause = "to see the cause, you need Describe on the cluster"

// viewer is one caller, and the metadata at its call.
type viewer struct {
	private.TableRights
	img     *image.Image
	monitor bool // may describe the cluster, and so run `ottla storage status`
}

func topicResource(name string) protocol.Resource {
	return protocol.Resource{Type: protocol.ResourceTopic, Name: name}
}

// mayRead has the rule of the catalog, which rest.call.lacks explains.
func (v viewer) mayRead(id protocol.TopicID, topic string) bool {
	live := v.img.TopicByID(id)
	deleted := live == nil || live.Name != topic
	return v.Permits(protocol.OpRead, topicResource(topic)) && (!deleted || v.Administrator)
}

func (v viewer) monitors(topic string) bool {
	return v.monitor && v.Permits(protocol.OpDescribe, topicResource(topic))
}

// maySee reports whether the caller gets a table's status.
func (v viewer) maySee(id protocol.TopicID, topic string) bool {
	return v.monitors(topic) || v.mayRead(id, topic)
}

// check refuses a question about one table. For a caller who may not see the table, the outcome depends only on the
// name, so it does not reveal whether the table exists.
func (v viewer) check(q status.TableQuestion) error {
	id, topic := protocol.TopicID{}, q.Name
	t := v.img.TableNamed(q.Name)
	if t != nil && v.maySee(t.ID, t.Topic) {
		if !q.Rejections || v.mayRead(t.ID, t.Topic) {
			return nil
		}
		id, topic = t.ID, t.Topic
	}
	switch mayReadName := v.Permits(protocol.OpRead, topicResource(topic)); {
	case !mayReadName && (q.Rejections || !v.monitors(topic)):
		v.Denied(protocol.OpRead, topicResource(topic))
		return kerr.TopicAuthorizationFailed
	case !id.IsZero():
		v.Denied(protocol.OpAlter, protocol.Cluster)
		return kerr.ClusterAuthorizationFailed
	}
	return nil
}

// View answers an encoded status.TableQuestion, and calls done once. Only a question for the rejections uses the store.
func (s *Service) View(rights private.TableRights, question []byte, done func([]byte, error)) {
	var q status.TableQuestion
	if err := json.Unmarshal(question, &q); err != nil {
		done(nil, protocol.Errorf(kerr.InvalidRequest, "malformed question about tables: %v", err))
		return
	}
	v := viewer{rights, s.image.Load(), rights.Permits(protocol.OpDescribe, protocol.Cluster)}
	if q.Name != "" {
		if err := v.check(q); err != nil {
			done(nil, err)
			return
		}
	}
	answer, named := s.overview(v, q.Name)
	if named != nil {
		answer.Content = v.contentOf(named)
	}
	if named == nil || !q.Rejections || !v.mayRead(named.ID, named.Topic) {
		done(json.Marshal(answer))
		return
	}
	s.readRejections(named.side, func(r status.Rejections) {
		if r.Error != "" && r.Error != busyWithRejections && !v.monitor {
			r.Error = hiddenCause
		}
		answer.Content.Rejections = &r
		done(json.Marshal(answer))
	})
}

// overview also returns the table that has the name in the catalog, if this broker has loaded it.
func (s *Service) overview(v viewer, name string) (answer status.TableAnswer, named *version) {
	answer.Modes = map[string]string{}
	for _, id := range s.topicIDs() {
		t, mode := v.img.TopicByID(id), modeOf(v.img, id)
		if mode != config.TableDisabled && (name == "" || name == t.Name) && v.maySee(id, t.Name) {
			answer.Modes[t.Name] = config.TableModeAsSet(v.img.Config(config.Topic, t.Name))
		}
		if t := v.img.Table(id); t != nil && (name == "" || name == t.Name()) && v.maySee(id, t.Topic) {
			answer.Names = append(answer.Names, t.Name())
		}
	}
	answer.Partitions = slices.DeleteFunc(s.measureLag(), func(p status.TablePartition) bool {
		return answer.Modes[p.Topic] == ""
	})
	inCatalog := v.img.TableNamed(name)
	for _, c := range s.committersOf(name) {
		if name != "" && c.name() != name || !v.maySee(c.id, c.topic) {
			continue
		}
		answer.Tables = append(answer.Tables, v.redact(c.describe(v.mayRead(c.id, c.topic))))
		if inCatalog != nil && inCatalog.ID == c.id && !inCatalog.Dropped {
			named = c.loaded.Load()
		}
	}
	return answer, named
}

func (s *Service) topicIDs() []protocol.TopicID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.topics))
}

func (v viewer) redact(t status.Table) status.Table {
	for _, cause := range []*string{&t.Commit.Error, &t.Maintenance.Error, &t.Catalog.Error, &t.Misplaced, &t.Unprotected} {
		if *cause != "" && !v.monitor {
			*cause = hiddenCause
		}
	}
	return t
}

func (v viewer) contentOf(t *version) *status.TableContent {
	content := new(status.TableContent)
	if topic := v.img.TopicByID(t.ID); topic != nil {
		content.Topic = topic.Name
	}
	for _, p := range t.Positions {
		content.Positions = append(content.Positions, int64(p.Offset))
	}
	if v.mayRead(t.ID, t.Topic) {
		schema, _ := t.main.Schema()
		content.Columns = describeColumns(schema)
	}
	return content
}

func describeColumns(t typed.Type) (described []status.Column) {
	for _, f := range t.Fields {
		c := status.Column{Name: f.Name, Type: f.Type.Kind.String(), Required: f.Required, Fields: describeColumns(f.Type)}
		if f.Type.Kind == typed.Decimal {
			c.Type = fmt.Sprintf("decimal(%d, %d)", f.Type.Precision, f.Type.Scale)
		}
		described = append(described, c)
	}
	return described
}
