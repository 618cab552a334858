package queues

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

const maxRetention = 14 * 24 * time.Hour

var (
	depthAttributes = []string{
		"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed",
	}
	// policyAttributes name other queues and users. The rest only say how the queue treats the caller's own calls.
	policyAttributes = []string{"Policy", "RedrivePolicy", "RedriveAllowPolicy"}
	fifoAttributes   = []string{"FifoQueue", "ContentBasedDeduplication", "DeduplicationScope", "FifoThroughputLimit"}
)

type attributesRequest struct {
	queueURL
	AttributeNames []string
}

type attributeList struct {
	Attributes map[string]string `json:",omitempty"`
}

func (d *Directory) getQueueAttributes(ctx context.Context, c *api.Call, r *attributesRequest) (*attributeList, error) {
	q, err := d.openURL(ctx, c, r.QueueURL)
	if err != nil {
		return nil, err
	}
	values := q.attributes(c)
	names, err := d.selectAttributes(c, q, slices.AppendSeq(slices.Clone(depthAttributes), maps.Keys(values)), r)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(depthAttributes, func(name string) bool { return slices.Contains(names, name) }) {
		depth, err := d.depth(ctx, &q.Queue)
		if err != nil {
			return nil, err
		}
		visible, inFlight, delayed := depth.counts()
		for i, n := range []int64{visible, inFlight, delayed} {
			values[depthAttributes[i]] = strconv.FormatInt(n, 10)
		}
	}
	maps.DeleteFunc(values, func(name, value string) bool { return value == "" || !slices.Contains(names, name) })
	return &attributeList{values}, nil
}

// selectAttributes returns the known names that a request asks for. All means all that the caller may read.
func (d *Directory) selectAttributes(c *api.Call, q *queue, known []string, r *attributesRequest) ([]string, error) {
	for _, name := range r.AttributeNames {
		if name != "All" && !slices.Contains(known, name) {
			return nil, unknownAttribute(name)
		}
	}
	var selected []string
	for _, name := range known {
		op, guarded := q.groupRightFor(name)
		allowed := !guarded || d.o.Allowed(c.User, op, onGroup(q.Name))
		switch named := slices.Contains(r.AttributeNames, name); {
		case named && !allowed:
			return nil, d.require(c, op, onGroup(q.Name))
		case named, allowed && slices.Contains(r.AttributeNames, "All"):
			selected = append(selected, name)
		}
	}
	return selected, nil
}

// groupRightFor returns the right on the group that reading an attribute needs, if any. A sender may count the
// messages of its topic's own queue, unless the counts would show which records match a filter.
func (q *queue) groupRightFor(attribute string) (op protocol.Operation, needed bool) {
	if slices.Contains(depthAttributes, attribute) {
		return protocol.OpDescribe, q.Name != q.Topic || q.group.String(config.ShareFilter) != ""
	}
	return protocol.OpDescribeConfigs, slices.Contains(policyAttributes, attribute)
}

// attributes returns every attribute but the depth. One that the queue lacks is empty.
func (q *queue) attributes(c *api.Call) map[string]string {
	created := q.group.Millis(createdConfig)
	values := map[string]string{
		"QueueArn":                      c.QueueARN(q.Name),
		"CreatedTimestamp":              seconds(created),
		"LastModifiedTimestamp":         seconds(max(created, q.group.Millis(modifiedConfig))),
		"VisibilityTimeout":             seconds(q.VisibilityTimeout),
		"ReceiveMessageWaitTimeSeconds": seconds(q.ReceiveWait),
		"DelaySeconds":                  seconds(q.group.Millis(delayConfig)),
		"MessageRetentionPeriod":        seconds(q.retention()),
		"MaximumMessageSize":            strconv.Itoa(q.MaxMessageBytes),
		"RedrivePolicy":                 q.redrivePolicy(c),
		"RedriveAllowPolicy":            q.group.String(redriveAllowConfig),
		"Policy":                        q.group.String(policyConfig),
		"SqsManagedSseEnabled":          "false",
		"KmsMasterKeyId":                "",
		"KmsDataKeyReusePeriodSeconds":  "",
		"FifoQueue":                     "true",
		"ContentBasedDeduplication":     strconv.FormatBool(q.ContentDeduplication),
		"DeduplicationScope":            "queue",
		"FifoThroughputLimit":           q.group.String(throughputConfig),
	}
	if q.DeduplicatePerGroup {
		values["DeduplicationScope"] = perGroup
	}
	if !q.FIFO {
		for _, name := range fifoAttributes {
			values[name] = ""
		}
	}
	return values
}

// retention returns the age at which a message expires, up to the most that SQS can express. The topic's retention.ms
// does not count, because it waits for a queue's unfinished jobs.
func (q *queue) retention() time.Duration {
	if ttl := q.group.Int(ttlConfig); ttl > 0 && ttl < maxRetention.Milliseconds() {
		return time.Duration(ttl) * time.Millisecond
	}
	return maxRetention
}

func seconds(d time.Duration) string { return strconv.FormatInt(int64(d/time.Second), 10) }

func unknownAttribute(name string) error {
	return api.InvalidAttributeName.Errorf("Unknown Attribute %.256s.", name)
}

func invalidValue(attribute, reason string) error {
	return api.InvalidAttributeValue.Errorf("Invalid value for the parameter %s. Reason: %s.", attribute, reason)
}
