package handlers

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/accesskey"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// This file words administrative changes for the audit log. A description never contains a secret.

// changeFunc takes the description of one change, and its error code.
type changeFunc func(what string, code int16)

// describeChanges calls add for each change that req asked for. A dry run has none. Handlers remove
// from req what they refuse, so most cases walk the response and take only details from req.
func describeChanges(req kmsg.Request, resp kmsg.Response, add changeFunc) {
	if dry := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly"); dry.IsValid() && dry.Bool() {
		return
	}
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		describeTopicCreations(req, resp.(*kmsg.CreateTopicsResponse), add)
	case *kmsg.DeleteTopicsRequest:
		for _, t := range resp.(*kmsg.DeleteTopicsResponse).Topics {
			name := cmp.Or(nullable.OrEmpty(t.Topic), "with id "+protocol.TopicID(t.TopicID).String())
			if tagged.Has(&req.UnknownTags, trash.PurgeTag) {
				name += " and purge it"
			}
			add("delete topic "+name, t.ErrorCode)
		}
	case *kmsg.CreatePartitionsRequest:
		describePartitionCreations(req, resp.(*kmsg.CreatePartitionsResponse), add)
	case *kmsg.DeleteRecordsRequest:
		describeRecordDeletions(req, resp.(*kmsg.DeleteRecordsResponse), add)
	case *kmsg.AlterConfigsRequest:
		describeConfigReplacements(req, resp.(*kmsg.AlterConfigsResponse), add)
	case *kmsg.IncrementalAlterConfigsRequest:
		describeConfigChanges(req, resp.(*kmsg.IncrementalAlterConfigsResponse), add)
	case *kmsg.CreateACLsRequest:
		for i, result := range resp.(*kmsg.CreateACLsResponse).Results {
			add("create ACL "+acl.FromCreation(&req.Creations[i]).String(), result.ErrorCode)
		}
	case *kmsg.DeleteACLsRequest:
		describeACLDeletions(resp.(*kmsg.DeleteACLsResponse), add)
	case *kmsg.AlterClientQuotasRequest:
		describeQuotaChanges(req, resp.(*kmsg.AlterClientQuotasResponse), add)
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		describeCredentialChanges(req, resp.(*kmsg.AlterUserSCRAMCredentialsResponse), add)
	case *kmsg.DeleteGroupsRequest:
		for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
			add("delete group "+g.Group, g.ErrorCode)
		}
	case *kmsg.OffsetCommitRequest:
		add(describeReset(req), firstErrorCode(reflect.ValueOf(resp).Elem()))
	case *kmsg.AlterPartitionAssignmentsRequest:
		describeReassignments(req, resp.(*kmsg.AlterPartitionAssignmentsResponse), add)
	case *kmsg.CreateDelegationTokenRequest:
		t := resp.(*kmsg.CreateDelegationTokenResponse)
		add(fmt.Sprintf("create delegation token %s for %s:%s", t.TokenID, t.PrincipalType, t.PrincipalName), t.ErrorCode)
	default:
		results := reflect.ValueOf(resp).Elem()
		if code := firstErrorCode(results); code != 0 && anySucceeded(results) {
			add("part of "+summarize(req), 0) // a part that fails must not hide the others
		} else {
			add(summarize(req), code)
		}
	}
}

func describeTopicCreations(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, add changeFunc) {
	configs := map[string][]string{}
	for _, t := range req.Topics {
		for _, c := range t.Configs {
			configs[t.Topic] = append(configs[t.Topic], shownConfig(kmsg.ConfigResourceTypeTopic, c.Name, c.Value))
		}
	}
	for _, t := range resp.Topics {
		add(withDetails("create topic "+t.Topic, configs[t.Topic]), t.ErrorCode)
	}
}

func describePartitionCreations(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, add changeFunc) {
	counts := map[string][]string{}
	for _, t := range req.Topics {
		counts[t.Topic] = []string{fmt.Sprintf("%d in total", t.Count)}
	}
	for _, t := range resp.Topics {
		add(withDetails("add partitions to topic "+t.Topic, counts[t.Topic]), t.ErrorCode)
	}
}

func describeRecordDeletions(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, add changeFunc) {
	offsets := map[protocol.TopicPartition]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			offsets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			before := p.LowWatermark
			if p.ErrorCode != 0 {
				before = offsets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			}
			add(fmt.Sprintf("delete records of %s-%d before offset %d", t.Topic, p.Partition, before), p.ErrorCode)
		}
	}
}

func describeReset(req *kmsg.OffsetCommitRequest) string {
	var offsets []string
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			offsets = append(offsets, fmt.Sprintf("%s-%d to %d", t.Topic, p.Partition, p.Offset))
		}
	}
	return withDetails("reset the offsets of group "+req.Group+" and remove its members", offsets)
}

func describeConfigReplacements(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, add changeFunc) {
	configs := map[configResource][]string{}
	for _, r := range req.Resources {
		key := configResource{r.ResourceType, r.ResourceName}
		for _, c := range r.Configs {
			configs[key] = append(configs[key], shownConfig(r.ResourceType, c.Name, c.Value))
		}
	}
	for _, r := range resp.Resources {
		key := configResource{r.ResourceType, r.ResourceName}
		add(withDetails("replace configs of "+shownResource(key), configs[key]), r.ErrorCode)
	}
}

func describeConfigChanges(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
	add changeFunc) {
	changes := map[configResource][]string{}
	for _, r := range req.Resources {
		key := configResource{r.ResourceType, r.ResourceName}
		for _, c := range r.Configs {
			changes[key] = append(changes[key], strings.ToLower(c.Op.String())+" "+shownConfig(r.ResourceType, c.Name, c.Value))
		}
	}
	for _, r := range resp.Resources {
		key := configResource{r.ResourceType, r.ResourceName}
		what := "alter configs of " + shownResource(key)
		if r.ErrorCode != 0 {
			add(withDetails(what, changes[key]), r.ErrorCode)
			continue
		}
		for _, change := range changes[key] { // a line each, so that a long value hides no other change
			add(what+": "+change, 0)
		}
	}
}

func shownResource(r configResource) string {
	return strings.ToLower(r.of.String()) + " " + cmp.Or(r.name, "(default)")
}

// shownConfig hides the value of a sensitive config, and of an unknown one, which may be a misspelt
// sensitive one.
func shownConfig(of kmsg.ConfigResourceType, name string, value *string) string {
	if value == nil {
		return name
	}
	if d := config.Lookup(config.Scope(of), name); d != nil {
		return name + "=" + config.Mask(d.Print(*value))
	}
	if of == kmsg.ConfigResourceTypeBroker && config.IsStoreSetting(name) {
		return name + "=" + config.Mask(config.ListenerSetting(name).Print(*value))
	}
	return name + "=" + config.Hidden
}

func describeACLDeletions(resp *kmsg.DeleteACLsResponse, add changeFunc) {
	for _, result := range resp.Results {
		if result.ErrorCode != 0 {
			add("delete ACLs", result.ErrorCode)
		}
		for i := range result.MatchingACLs {
			add("delete ACL "+acl.FromDeleted(&result.MatchingACLs[i]).String(), 0)
		}
	}
}

func describeQuotaChanges(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, add changeFunc) {
	entity := func(names map[string]*string) string {
		var parts []string
		for _, kind := range quotaTypes {
			if name, given := names[kind]; given {
				parts = append(parts, kind+" "+cmp.Or(nullable.OrEmpty(name), "(default)"))
			}
		}
		return strings.Join(parts, ", ")
	}
	changes := map[string][]string{}
	for _, entry := range req.Entries {
		names := map[string]*string{}
		for _, part := range entry.Entity {
			names[part.Type] = part.Name
		}
		key := entity(names)
		for _, op := range entry.Ops {
			change := fmt.Sprintf("set %s=%v", op.Key, op.Value)
			if op.Remove {
				change = "delete " + op.Key
			}
			changes[key] = append(changes[key], change)
		}
	}
	for _, entry := range resp.Entries {
		names := map[string]*string{}
		for _, part := range entry.Entity {
			names[part.Type] = part.Name
		}
		key := entity(names)
		add(withDetails("alter quotas of "+key, changes[key]), entry.ErrorCode)
	}
}

func describeCredentialChanges(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse,
	add changeFunc) {
	mechanisms := map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}
	changes := map[string][]string{}
	for _, d := range req.Deletions {
		changes[d.Name] = append(changes[d.Name], "delete "+mechanisms[d.Mechanism])
	}
	for _, u := range req.Upsertions {
		changes[u.Name] = append(changes[u.Name], "set "+mechanisms[u.Mechanism])
	}
	if key, found, err := accesskey.Read[accesskey.Change](&req.UnknownTags); found && err == nil {
		changes[key.User] = append(changes[key.User], key.String())
	}
	for _, result := range resp.Results {
		add(withDetails("alter credentials of user "+result.User, changes[result.User]), result.ErrorCode)
	}
}

func describeReassignments(req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
	add changeFunc) {
	targets := map[protocol.TopicPartition][]int32{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			targets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Replicas
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			what := fmt.Sprintf("cancel the reassignment of %s-%d", t.Topic, p.Partition)
			if replicas := targets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}]; replicas != nil {
				what = fmt.Sprintf("reassign %s-%d to %v", t.Topic, p.Partition, replicas[:min(len(replicas), maxDetails)])
			}
			add(what, cmp.Or(resp.ErrorCode, p.ErrorCode))
		}
	}
}

// maxDetails is how many details of one change are described.
const maxDetails = 32

func withDetails(what string, details []string) string {
	switch {
	case len(details) == 0:
		return what
	case len(details) > maxDetails:
		return fmt.Sprintf("%s: %s and %d more", what, strings.Join(details[:maxDetails], ", "), len(details)-maxDetails)
	}
	return what + ": " + strings.Join(details, ", ")
}
