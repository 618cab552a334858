package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/apply"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/async"
	registry "ottla/internal/registry/client"
	"ottla/protocol"
)

// reset deletes what tests have made, and applies the file again. A client that still runs may create its topic or
// group again meanwhile, which is left to it.
func (s *session) reset(ctx context.Context) (Answer, error) {
	topics, err := s.adm.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	if topics.Has("__transaction_state") { // first, because a transaction's offsets keep their group
		if err := until(ctx, func() error { return s.abortTransactions(ctx) }); err != nil {
			return nil, err
		}
	}
	steps := []func(context.Context) error{s.deleteACLs, s.deleteQuotas, s.deleteUsers}
	if topics.Has("__consumer_offsets") {
		steps = append(steps, s.deleteGroups)
	}
	if topics.Has(protocol.RegistryTopic) {
		steps = append(steps, s.deleteSchemas)
	}
	errs := async.Map(steps, func(step func(context.Context) error) error {
		return until(ctx, func() error { return step(ctx) })
	})
	errs = append(errs, until(ctx, func() error { return s.restoreConfigs(ctx) })) // after the queues, which have some
	if err := cmp.Or(cmp.Or(errs...), s.deleteTopics(ctx, topics)); err != nil || s.applied == nil {
		return nil, err
	}
	return nil, until(ctx, func() error {
		plan, err := apply.NewPlan(ctx, s.cl, s.applied, apply.Options{AllowDataLoss: true})
		if err != nil {
			return err
		}
		return plan.Run(ctx, func(*apply.Change) {})
	})
}

func (s *session) abortTransactions(ctx context.Context) error {
	open, err := s.adm.ListTransactions(ctx, nil, []string{"Ongoing"})
	for id := range open {
		err = cmp.Or(err, s.fenceProducer(ctx, id))
	}
	return err
}

func (s *session) deleteTopics(ctx context.Context, topics kadm.TopicDetails) error {
	topics.FilterInternal()
	if len(topics) == 0 {
		return nil
	}
	options := storageadmin.DeleteOptions{SkipTables: true, Purge: true}
	deleted, err := storageadmin.DeleteTopics(ctx, s.cl, options, topics.Names()...)
	for _, d := range deleted {
		err = cmp.Or(err, d.Err)
	}
	return cmp.Or(err, s.awaitNodes(ctx, func(t kmsg.MetadataResponseTopic) bool {
		return topics[*t.Topic].ID != t.TopicID
	}))
}

func (s *session) deleteGroups(ctx context.Context) error {
	groups, err := groupadmin.ListGroups(ctx, s.cl, nil, nil)
	return cmp.Or(err, cmp.Or(async.Map(groups, func(g groupadmin.ListedGroup) error {
		err := s.deleteGroup(ctx, g)
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return err
	})...))
}

func (s *session) deleteGroup(ctx context.Context, g groupadmin.ListedGroup) error {
	if g.State != "Empty" {
		if _, err := s.removeMembers(ctx, g); err != nil {
			return err
		}
	}
	if g.Type == "share" {
		return groupadmin.DeleteQueue(ctx, s.cl, g.Group)
	}
	deleted, err := s.adm.DeleteGroup(ctx, g.Group)
	if err := cmp.Or(err, deleted.Err); err != nil {
		return fmt.Errorf("cannot delete group %q: %w", g.Group, err)
	}
	return nil
}

// deleteSchemas fails for a subject that another refers to, and so has to be repeated.
func (s *session) deleteSchemas(ctx context.Context) error {
	r := registry.OverKafka(s.cl)
	if err := cmp.Or(r.DeleteMode(ctx, ""), r.DeleteConfig(ctx, "")); err != nil {
		return err
	}
	for _, permanent := range []bool{false, true} {
		subjects, err := r.Subjects(ctx, "", permanent)
		for _, subject := range subjects {
			modeErr := r.DeleteMode(ctx, subject) // it may be read-only
			_, deleteErr := r.DeleteSubject(ctx, subject, permanent)
			err = cmp.Or(err, modeErr, deleteErr)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *session) deleteACLs(ctx context.Context) error {
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).
		Allow().AllowHosts().Deny().DenyHosts()
	deleted, err := s.adm.DeleteACLs(ctx, all)
	failed := slices.IndexFunc(deleted, func(r kadm.DeleteACLsResult) bool {
		return r.Err != nil && !errors.Is(r.Err, kerr.SecurityDisabled)
	})
	if failed >= 0 {
		return deleted[failed].Err
	}
	return err
}

func (s *session) deleteQuotas(ctx context.Context) error {
	quotas, err := s.adm.DescribeClientQuotas(ctx, false, nil)
	if err != nil || len(quotas) == 0 {
		return err
	}
	var removals []kadm.AlterClientQuotaEntry
	for _, q := range quotas {
		removal := kadm.AlterClientQuotaEntry{Entity: q.Entity}
		for _, v := range q.Values {
			removal.Ops = append(removal.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Remove: true})
		}
		removals = append(removals, removal)
	}
	altered, err := s.adm.AlterClientQuotas(ctx, removals)
	for _, a := range altered {
		err = cmp.Or(err, a.Err)
	}
	return err
}
