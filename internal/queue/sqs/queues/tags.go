package queues

import (
	"context"
	"encoding/json"
	"maps"
	"unicode/utf8"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

const maxTags, maxTagKeyLength, maxTagValueLength = 50, 128, 256

type tagRequest struct {
	queueURL
	Tags    map[string]string
	TagKeys []string
}

type tagList struct {
	Tags map[string]string `json:",omitempty"`
}

func (d *Directory) listQueueTags(ctx context.Context, c *api.Call, r *queueURL) (list tagList, err error) {
	q, err := d.openURL(ctx, c, r.QueueURL)
	if err != nil {
		return list, err
	}
	if err := d.require(c, protocol.OpDescribeConfigs, onGroup(q.Name)); err != nil {
		return list, err
	}
	err = q.decode(tagsConfig, q.group.String(tagsConfig), &list.Tags)
	return list, err
}

func (d *Directory) tagQueue(ctx context.Context, c *api.Call, r *tagRequest) (api.Empty, error) {
	if len(r.Tags) == 0 {
		return api.Empty{}, api.Missing("Tags")
	}
	return api.Empty{}, d.alter(ctx, c, r.QueueURL, func(e *edit) error { return e.changeTags(r.Tags, nil) })
}

func (d *Directory) untagQueue(ctx context.Context, c *api.Call, r *tagRequest) (api.Empty, error) {
	if len(r.TagKeys) == 0 {
		return api.Empty{}, api.Missing("TagKeys")
	}
	return api.Empty{}, d.alter(ctx, c, r.QueueURL, func(e *edit) error { return e.changeTags(nil, r.TagKeys) })
}

func (e *edit) changeTags(add map[string]string, remove []string) error {
	var stored map[string]string
	if err := e.q.decode(tagsConfig, e.q.group.String(tagsConfig), &stored); err != nil {
		return err
	}
	tags := maps.Collect(maps.All(stored))
	for key, value := range add {
		if key == "" || utf8.RuneCountInString(key) > maxTagKeyLength ||
			utf8.RuneCountInString(value) > maxTagValueLength {
			return api.Invalid("Tags", key, "A tag's key has 1 to 128 characters, and its value at most 256")
		}
		tags[key] = value
	}
	for _, key := range remove {
		delete(tags, key)
	}
	if len(tags) > maxTags {
		return api.InvalidParameterValue.Errorf("Too many tags added for queue %s.", e.q.Name)
	}
	if e.set(tagsConfig, encode(tags)); len(tags) == 0 {
		e.group[tagsConfig] = nil
	}
	return nil
}

// decode reads the JSON in one of the queue's configs, unless it is empty.
func (q *queue) decode(name, value string, into any) error {
	if value != "" && json.Unmarshal([]byte(value), into) != nil {
		return api.InvalidAttributeValue.Errorf("The config %s of group %s is malformed. Delete it.", name, q.Name)
	}
	return nil
}

func encode(value any) string {
	text, _ := json.Marshal(value) // strings and integers always encode
	return string(text)
}
