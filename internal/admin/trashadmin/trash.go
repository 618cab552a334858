// Package trashadmin lists, restores and purges deleted topics.
package trashadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// ErrNoTrash means that the broker does not know the trash's requests.
var ErrNoTrash = errors.New("the broker is an older ottla or another product, which has no trash")

// errStale means that the broker could not confirm with the metadata quorum that its list is current.
var errStale = &admin.BrokerError{Code: kerr.RequestTimedOut, Text: "the metadata quorum does not answer"}

var call = admin.TaggedCall[trash.Answer]{Tag: trash.Tag, Timeout: 30 * time.Second, Ignored: ErrNoTrash}

// List returns the deleted topics that the caller may see, oldest first. The answer may be Stale, which Hint reports.
// A caller that acts on the list uses ListCurrent.
func List(ctx context.Context, cl *kgo.Client) (trash.Answer, error) { return list(ctx, cl, "") }

// list also asks which topic has a name, unless that is empty.
func list(ctx context.Context, cl *kgo.Client, name string) (trash.Answer, error) {
	answer, err := call.Send(ctx, cl, trash.Request{Action: trash.List, As: name})
	return answer, admin.Cannot("list the trash", err, "")
}

// ListCurrent is List without Stale answers. It waits a few seconds for an election, and then fails.
func ListCurrent(ctx context.Context, cl *kgo.Client) (trash.Answer, error) {
	return listCurrent(ctx, cl, "")
}

func listCurrent(ctx context.Context, cl *kgo.Client, name string) (trash.Answer, error) {
	const attempts, pause = 5, 500 * time.Millisecond // in each attempt, the broker waits up to a second
	for attempt := 1; ; attempt++ {
		listed, err := list(ctx, cl, name)
		if err != nil || !listed.Stale {
			return listed, err
		}
		if attempt == attempts || !retry.Sleep(ctx, pause) {
			return trash.Answer{}, admin.Cannot("list the trash", errStale, "")
		}
	}
}

// Hint returns what a reader of the list must know. It is empty if the list is current and its topics expire as usual.
func Hint(listed trash.Answer) string {
	var hints []string
	if listed.Stale {
		hints = append(hints, "The metadata quorum does not answer, so this list may be outdated.")
	} else if listed.KeepMs == 0 {
		hints = append(hints, `The trash is off. Turn it on with "ottla config set cluster `+marker.TrashMs+`=1d".`)
	}
	if slices.ContainsFunc(listed.Topics, func(e trash.Entry) bool { return e.Held }) {
		hints = append(hints, `Held topics may have been in use when the quorum was lost. They do not expire until you `+
			`dismiss the recovery's notice in "ottla cluster health".`)
	}
	return strings.Join(hints, " ")
}

// Find returns at least one deleted topic of a name. If id is not empty, it returns only the topic with that id.
func Find(ctx context.Context, cl *kgo.Client, name, id string) (found []trash.Entry, _ error) {
	listed, err := ListCurrent(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, e := range listed.Topics {
		if e.Name == name && (id == "" || id == e.ID.String()) {
			found = append(found, e)
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	wanted := protocol.Printable(name)
	if id != "" {
		wanted += " with the id " + protocol.Printable(id)
	}
	if listed.KeepMs == 0 {
		return nil, fmt.Errorf("the trash has no topic %s, because it is off (%s)", wanted, marker.TrashMs)
	}
	return nil, fmt.Errorf(`the trash has no topic %s that you may see; "ottla trash list" shows what it has`, wanted)
}

// IsDeleted reports whether a name is known to be free, and to have a topic in the trash.
func IsDeleted(ctx context.Context, cl *kgo.Client, name string) bool {
	listed, err := list(ctx, cl, name)
	hasName := func(e trash.Entry) bool { return e.Name == name }
	return err == nil && listed.Live.IsZero() && slices.ContainsFunc(listed.Topics, hasName)
}

// LiveID returns the id of the topic that has a name, or zero.
func LiveID(ctx context.Context, cl *kgo.Client, name string) (protocol.TopicID, error) {
	listed, err := listCurrent(ctx, cl, name)
	return listed.Live, err
}

// Purge erases a deleted topic.
func Purge(ctx context.Context, cl *kgo.Client, e trash.Entry) error {
	_, err := PurgeFirst(ctx, cl, []trash.Entry{e})
	return err
}

// PurgeFirst erases as many of the first entries as one request can, and returns their number. An error is about the
// very first.
func PurgeFirst(ctx context.Context, cl *kgo.Client, entries []trash.Entry) (int, error) {
	first := entries[0]
	req := trash.Request{Action: trash.Purge, ID: first.ID}
	for _, e := range entries[1:min(len(entries), trash.MaxPurges)] {
		req.Further = append(req.Further, e.ID)
	}
	answer, err := change(ctx, cl, req)
	if err != nil {
		return 0, admin.ToDelete.Topic(first.Name).Cannot("purge topic", err, "")
	}
	return 1 + answer.Further, nil
}

// change outlasts a broker that has yet to learn of the deletion.
func change(ctx context.Context, cl *kgo.Client, req trash.Request) (trash.Answer, error) {
	const attempts, pause = 10, 500 * time.Millisecond
	for attempt := 1; ; attempt++ {
		answer, err := call.Send(ctx, cl, req)
		if !errors.Is(err, kerr.UnknownTopicID) || attempt == attempts {
			return answer, err
		}
		listed, listErr := ListCurrent(ctx, cl)
		if listErr != nil {
			return answer, listErr
		}
		isInTrash := slices.ContainsFunc(listed.Topics, func(e trash.Entry) bool { return e.ID == req.ID })
		if !isInTrash || !retry.Sleep(ctx, pause) {
			return answer, err
		}
	}
}
