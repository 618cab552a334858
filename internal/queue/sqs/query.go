package sqs

// This file has what requests and responses of the Query protocol share. Both use the structs of the JSON protocol.

import (
	"cmp"
	"net/http"
	"reflect"
	"strings"
	"sync"

	"ottla/internal/queue/sqs/api"
)

const formType = "application/x-www-form-urlencoded"

// itemNames has the name of one item of each list and map, by its JSON name. A star stands for the action.
// All other members have the same name in both protocols.
var itemNames = map[string]string{
	"AttributeNames":              "AttributeName",
	"Attributes":                  "Attribute",
	"Entries":                     "*RequestEntry",
	"Failed":                      "BatchResultErrorEntry",
	"MessageAttributeNames":       "MessageAttributeName",
	"MessageAttributes":           "MessageAttribute",
	"MessageSystemAttributeNames": "MessageSystemAttributeName",
	"MessageSystemAttributes":     "MessageSystemAttribute",
	"Messages":                    "Message",
	"QueueUrls":                   "QueueUrl",
	"queueUrls":                   "QueueUrl",
	"Results":                     "*ResultEntry",
	"Successful":                  "*ResultEntry",
	"TagKeys":                     "TagKey",
	"Tags":                        "Tag",
	"tags":                        "Tag",
}

// keyName is what the items of a map call their key.
func keyName(item string) string {
	if item == "Tag" {
		return "Key"
	}
	return "Name"
}

// member is a field of a request or response.
type member struct {
	index    []int
	jsonName string
	optional bool // a response leaves out its zero value
}

func (m member) queryName(action string) string {
	return strings.Replace(cmp.Or(itemNames[m.jsonName], m.jsonName), "*", action, 1)
}

var memberCache sync.Map // reflect.Type → []member

func membersOf(t reflect.Type) (members []member) {
	if cached, ok := memberCache.Load(t); ok {
		return cached.([]member)
	}
	for _, f := range reflect.VisibleFields(t) {
		if name, options, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && !f.Anonymous && name != "-" {
			members = append(members, member{f.Index, cmp.Or(name, f.Name), strings.Contains(options, "omit")})
		}
	}
	memberCache.Store(t, members)
	return members
}

// isQueryProtocol reports whether r is in the protocol that the AWS SDKs spoke before JSON. An unsigned request looks
// like any other form, so it counts only at the root and at a queue's URL, where no other route takes forms.
func isQueryProtocol(r *http.Request) bool {
	switch {
	case r.Header.Get(targetHeader) != "":
		return false
	case claimsSignature(r):
		return true
	case r.URL.Path != "/" && !isQueuePath(r.URL.Path):
		return false
	}
	isForm := strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), formType)
	return r.Method == http.MethodPost && isForm || strings.Contains("&"+r.URL.RawQuery, "&Action=")
}

func claimsSignature(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Authorization"), "/sqs/aws4_request")
}

func isQueuePath(path string) bool {
	account, name, _ := strings.Cut(strings.Trim(path, "/"), "/")
	return len(account) == len(api.Account) && strings.Trim(account, "0123456789") == "" && name != ""
}
