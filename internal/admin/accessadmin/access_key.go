package accessadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/accesskey"
)

// keyChangeTimeout is how long a change of access keys waits for the slowest broker.
const keyChangeTimeout = 10 * time.Second

var errNoAccessKeys = errors.New("the cluster does not support access keys; upgrade all nodes to this version of ottla")

// ErrUnconfirmed says that a change of access keys is stored, but that some broker may not know of it yet.
var ErrUnconfirmed = errors.New("the change is stored, but not every broker has confirmed it")

// ListAccessKeys returns the keys that a filter selects, sorted by user and age.
func ListAccessKeys(ctx context.Context, r kmsg.Requestor, f accesskey.Filter) ([]accesskey.Description, error) {
	const operation = "list access keys"
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	accesskey.Write(&req.UnknownTags, f)
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, admin.Cannot(operation, err, "")
	}
	if err := admin.ToDescribe.CannotCode(operation, resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	keys, found, err := accesskey.Read[[]accesskey.Description](&resp.UnknownTags)
	if !found {
		return nil, errNoAccessKeys
	}
	return keys, admin.Cannot(operation, err, "")
}

// CreateAccessKey gives a user a new key, and returns once every broker accepts it. The key also exists after
// ErrUnconfirmed.
func CreateAccessKey(ctx context.Context, cl *kgo.Client, user string) (id, secret string, _ error) {
	key := accesskey.Generate(user)
	return key.ID, key.Secret, changeAccessKeys(ctx, cl, "create an access key for "+user, key)
}

// DeleteAccessKey returns once every broker refuses the key, or with ErrUnconfirmed.
func DeleteAccessKey(ctx context.Context, cl *kgo.Client, id string) error {
	const hint = `"ottla user key list" shows the keys`
	if !accesskey.ValidID(id) { // not quoted, since it may be the secret
		return errors.New("cannot delete the access key: that is not the id of a key; " + hint)
	}
	keys, err := ListAccessKeys(ctx, cl, accesskey.Filter{ID: id})
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return fmt.Errorf("cannot delete access key %s: it does not exist; %s", id, hint)
	}
	return changeAccessKeys(ctx, cl, "delete access key "+id, accesskey.Change{User: keys[0].User, ID: id, Delete: true})
}

func changeAccessKeys(ctx context.Context, cl *kgo.Client, operation string, change accesskey.Change) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	accesskey.Write(&req.UnknownTags, change)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return admin.ToAlter.Cannot(operation, err, "")
	}
	if len(resp.Results) == 0 {
		return errNoAccessKeys
	}
	if err := admin.ToAlter.CannotCode(operation, resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage); err != nil {
		return err
	}
	if err := awaitKeyChange(ctx, cl, change); err != nil {
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	}
	return nil
}

// awaitKeyChange waits until every live broker has applied a change. A broker that starts later reads the
// metadata before it serves.
func awaitKeyChange(ctx context.Context, cl *kgo.Client, change accesskey.Change) error {
	ctx, cancel := context.WithTimeout(ctx, keyChangeTimeout)
	defer cancel()
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil {
		return admin.Cannot("list the brokers", err, "")
	}
	errs := make([]error, len(brokers))
	async.Each(brokers, func(i int, b kadm.BrokerDetail) {
		if err := awaitKeyChangeAt(ctx, cl.Broker(int(b.NodeID)), change); err != nil {
			errs[i] = fmt.Errorf("broker %d: %w", b.NodeID, err)
		}
	})
	return errors.Join(errs...)
}

func awaitKeyChangeAt(ctx context.Context, broker kmsg.Requestor, change accesskey.Change) error {
	for {
		keys, err := ListAccessKeys(ctx, broker, accesskey.Filter{User: change.User, ID: change.ID})
		if gone := len(keys) == 0; err != nil || gone == change.Delete {
			return err
		}
		if !retry.Sleep(ctx, admin.PollInterval) {
			return errors.New("its metadata is behind")
		}
	}
}
