// Package api has what the parts of the SQS API share: a call, a queue, SQS's errors, and the headers that carry
// a message's properties in its record.
package api

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"ottla/internal/base/jsonfield"
	"ottla/protocol/audit"
)

// Account is the AWS account id in queue URLs and ARNs. A request may name any account and region.
const Account = "000000000000"

// Call is one authenticated request.
type Call struct {
	Action   string // such as SendMessage
	User     audit.Client
	Endpoint string // scheme and host, as the client has addressed this node
	KeyID    string // of the request's signature; not verified if User is anonymous
	Region   string // of the request's signature
	Trace    string // the header X-Amzn-Trace-Id
	// Recheck returns why the request would be refused if it came now, such as a deleted access key.
	Recheck func() error
	// Decode fills in the request of a call whose body is not JSON, and is nil otherwise. It can be called once.
	Decode func(request any) error
}

// QueueURL returns the URL of a queue at the client's endpoint.
func (c *Call) QueueURL(name string) string { return c.Endpoint + "/" + Account + "/" + name }

// QueueARN returns the ARN of a queue in the client's region.
func (c *Call) QueueARN(name string) string {
	return "arn:aws:sqs:" + c.Region + ":" + Account + ":" + name
}

// QueueName returns the name in the parameter QueueUrl, which may also be the name alone.
func QueueName(url string) (string, error) {
	if url = strings.TrimRight(url, "/"); url == "" {
		return "", Missing("QueueUrl")
	}
	return url[strings.LastIndexByte(url, '/')+1:], nil
}

// Action answers a call. The JSON tags of its request and response name their members in both protocols.
type Action func(ctx context.Context, c *Call, body []byte) (response any, err error)

// Empty is the response of an action that returns nothing.
type Empty struct{}

// NewAction makes an Action of a function that takes the decoded request.
func NewAction[Request, Response any](f func(context.Context, *Call, *Request) (Response, error)) Action {
	return func(ctx context.Context, c *Call, body []byte) (any, error) {
		var request Request
		if c.Decode != nil {
			if err := c.Decode(&request); err != nil {
				return nil, err
			}
			return f(ctx, c, &request)
		}
		err := json.Unmarshal(body, &request)
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Field != "" {
			parameter := jsonfield.Name(mismatch)
			return nil, Serialization.Errorf("The parameter %s cannot be a JSON %.40s.", parameter, mismatch.Value)
		} else if ok {
			return nil, Serialization.Errorf("The body of the request is not a JSON object.")
		} else if err != nil && len(body) > 0 {
			return nil, Serialization.Errorf("The body of the request cannot be decoded: %v.", err)
		}
		return f(ctx, c, &request)
	}
}
