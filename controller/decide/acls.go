package decide

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

const (
	// maxACLChanges is how many ACLs one request may create or delete, as in Kafka.
	maxACLChanges = 10_000
	// maxACLComparisons bounds the time for which one DeleteAcls request occupies the controller.
	maxACLComparisons = 10_000_000
)

// createACLs adds the valid ACLs of a request in one log entry. An ACL that exists is a success,
// and no longer a mirror's to remove.
func (d *decision) createACLs(req *kmsg.CreateACLsRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfSecurity, "Creating ACLs"); err != nil {
		return Outcome{}, err
	}
	resp := req.ResponseKind().(*kmsg.CreateACLsResponse)
	existing, added := d.view.ACLs(), map[acl.ACL]bool{}
	for i := range req.Creations {
		a := acl.FromCreation(&req.Creations[i])
		result := kmsg.CreateACLsResponseResult{ErrorMessage: new(string)} // empty and not null, as Kafka sends it
		if err := a.Validate(); err != nil {
			result.ErrorCode, result.ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err)
		} else if !existing.Contains(a) && !added[a] {
			added[a] = true
			d.records = append(d.records, image.ACLRecord(a, false))
		} else if d.view.MirrorOwnsACL(a) {
			d.records = append(d.records, image.ACLRecord(a, false))
		}
		resp.Results = append(resp.Results, result)
	}
	// The limits fail the whole request: its Allow rules must not take effect without its Deny rules.
	if len(added) > maxACLChanges {
		return Outcome{}, protocol.Errorf(kerr.PolicyViolation, "Unable to perform excessively large batch operation.")
	}
	if err := d.admitACLs(len(added)); err != nil {
		return Outcome{}, err
	}
	return d.outcome(resp, false)
}

// admitACLs checks the cluster's limit for a change that raises the number of ACLs by growth.
func (d *decision) admitACLs(growth int) error {
	total, limit := d.view.ACLs().Len()+growth, d.broker().Int(config.MaxACLs)
	if growth > 0 && int64(total) > limit {
		return protocol.Errorf(kerr.PolicyViolation,
			"The cluster would have %d ACLs, but %s is %d. Delete ACLs, or raise the limit.", total, config.MaxACLs, limit)
	}
	return nil
}

// deleteACLs removes every ACL that a filter matches, in one log entry. Each filter reports all that
// it matches, even if an earlier filter matched them too.
func (d *decision) deleteACLs(req *kmsg.DeleteACLsRequest) (Outcome, error) {
	resp := req.ResponseKind().(*kmsg.DeleteACLsResponse)
	existing, removed := d.view.ACLs(), map[acl.ACL]bool{}
	matches, comparisons := 0, 0
	for i := range req.Filters {
		filter := acl.DeleteFilter(&req.Filters[i])
		if err := filter.Validate(); err != nil {
			resp.Results = append(resp.Results,
				kmsg.DeleteACLsResponseResult{ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err)})
			continue
		}
		if comparisons += filterCost(existing, &filter); i > 0 && comparisons > maxACLComparisons {
			return Outcome{}, protocol.Errorf(kerr.InvalidRequest,
				"The request has too many filters for a cluster with %d ACLs. Send them in several requests.", existing.Len())
		}
		var result kmsg.DeleteACLsResponseResult
		for a := range existing.Matching(&filter) {
			if matches++; matches > maxACLChanges {
				return Outcome{}, protocol.Errorf(kerr.InvalidRequest,
					"Cannot remove more than %d acls in a single delete operation.", maxACLChanges)
			}
			result.MatchingACLs = append(result.MatchingACLs, a.Deleted())
			if !removed[a] {
				removed[a] = true
				d.records = append(d.records, image.ACLRecord(a, true))
			}
		}
		resp.Results = append(resp.Results, result)
	}
	return d.outcome(resp, false)
}

// filterCost returns how many ACLs the filter is compared with, at most.
func filterCost(acls *image.ACLs, filter *acl.Filter) int {
	if pattern, only := filter.OnlyPattern(); only {
		return len(acls.Entries(pattern))
	}
	return acls.Len()
}
