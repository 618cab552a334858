package queues

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

const maxPage = 1000

type listRequest struct {
	queueURL               // of ListDeadLetterSourceQueues
	QueueNamePrefix string // of ListQueues
	MaxResults      *int
	NextToken       string
}

type queueList struct {
	URLs      []string `json:"QueueUrls,omitempty"`
	NextToken string   `json:",omitempty"`
}

type sourceList struct {
	URLs      []string `json:"queueUrls"`
	NextToken string   `json:",omitempty"`
}

func (d *Directory) listQueues(ctx context.Context, c *api.Call, r *listRequest) (queueList, error) {
	return d.page(ctx, c, r, func(name string, _ config.Values) bool {
		return strings.HasPrefix(name, r.QueueNamePrefix)
	})
}

func (d *Directory) listDeadLetterSourceQueues(ctx context.Context, c *api.Call, r *listRequest) (sourceList, error) {
	q, err := d.openURL(ctx, c, r.QueueURL)
	if err != nil {
		return sourceList{}, err
	}
	list, err := d.page(ctx, c, r, func(name string, group config.Values) bool {
		return q.takesLettersOf(group) && d.o.Allowed(c.User, protocol.OpDescribeConfigs, onGroup(name))
	})
	return sourceList(list), err
}

// page lists the queues that pass a test and that the caller may see. A token is the last name of its page.
func (d *Directory) page(
	ctx context.Context, c *api.Call, r *listRequest, keep func(string, config.Values) bool,
) (queueList, error) {
	limit, list := maxPage, queueList{URLs: []string{}}
	if r.MaxResults != nil {
		if limit = *r.MaxResults; limit < 1 || limit > maxPage {
			return list, api.Invalid("MaxResults", limit, "MaxResults must be an integer between 1 and 1000")
		}
	}
	token, err := base64.StdEncoding.DecodeString(r.NextToken)
	last, marked := strings.CutPrefix(string(token), "/")
	if r.NextToken != "" && (err != nil || !marked) {
		return list, api.InvalidParameterValue.Errorf("Invalid NextToken value.")
	}
	for _, name := range d.names(keep) {
		if name <= last || strings.Contains(name, "/") { // no URL can hold such a name
			continue
		}
		switch q, err := d.lookup(ctx, name); {
		case errors.Is(err, api.ErrNoQueue), err == nil && !d.lists(c, q):
		case err != nil:
			return list, err
		case len(list.URLs) < limit:
			list.URLs, last = append(list.URLs, c.QueueURL(name)), name
		default:
			if r.MaxResults != nil {
				list.NextToken = base64.StdEncoding.EncodeToString([]byte("/" + last))
			}
			return list, nil
		}
	}
	return list, nil
}
