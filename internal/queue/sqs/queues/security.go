package queues

import (
	"context"
	"encoding/json"
	"strings"

	"ottla/internal/queue/sqs/api"
)

const useACLs = `Access to a queue is decided by the ACLs of its topic and group; see "ottla acl"`

func refusePermission(_ context.Context, c *api.Call, _ []byte) (any, error) {
	return nil, api.UnsupportedOperation.Errorf("%s is not supported. %s.", c.Action, useACLs)
}

// setPolicy stores a policy that only allows. Ignoring such a policy gives nobody more than its author meant.
func (e *edit) setPolicy(value string) error {
	if value != "" {
		var policy struct{ Statement json.RawMessage }
		if json.Unmarshal([]byte(value), &policy) != nil {
			return invalidValue("Policy", "It is not a JSON object")
		}
		if policy.Statement != nil && !onlyAllows(policy.Statement) {
			return invalidValue("Policy", "Policies are not enforced, so every Effect must be Allow. "+useACLs)
		}
	}
	e.setOrDelete(policyConfig, value)
	return nil
}

// onlyAllows takes one statement or a list.
func onlyAllows(statements json.RawMessage) bool {
	list := make([]struct{ Effect string }, 1)
	if json.Unmarshal(statements, &list[0]) != nil && json.Unmarshal(statements, &list) != nil {
		return false
	}
	for _, statement := range list {
		if statement.Effect != "Allow" {
			return false
		}
	}
	return true
}

// checkEncryption accepts the values that ask for no encryption.
func checkEncryption(name, value string) error {
	switch {
	case value == "", name == "SqsManagedSseEnabled" && strings.EqualFold(value, "false"):
		return nil
	case name == "KmsDataKeyReusePeriodSeconds": // means nothing without a key
		_, err := parseNumber(name, value, 60, 86_400)
		return err
	}
	return invalidValue(name, "Messages are not encrypted at rest. Use disk encryption for the log directories")
}
