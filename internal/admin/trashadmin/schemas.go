package trashadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/infer"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

var schemasCall = admin.TaggedCall[topicrestore.SchemasAnswer]{
	Tag: topicrestore.SchemasTag, Timeout: admin.StorageCommandTimeout,
	Ignored: errors.New("the broker's version cannot restore schemas"),
}

// Schemas brings back the schemas of a restored topic. The topic is back whatever happens here, so a failure is one of
// the answer's Problems, and not an error.
type Schemas struct {
	Request topicrestore.SchemasRequest
	topicrestore.SchemasAnswer
	// Failure is the first error after which another attempt or another user may have more success.
	Failure error
}

// SchemasOf returns the schemas of a topic that comes from the trash, and gets a name.
func SchemasOf(e trash.Entry, name string) *Schemas {
	return &Schemas{Request: topicrestore.SchemasRequest{Topic: name, From: e.Name, At: time.UnixMilli(e.DeletedMs)}}
}

// Restore fills the subjects TOPIC-key and TOPIC-value. The topic need not serve clients yet.
func (s *Schemas) Restore(ctx context.Context, cl *kgo.Client) {
	s.fail("restore", s.send(ctx, cl, s.Request))
}

// Check follows Restore, once the topic serves clients. It looks up the ids in a sample of the records, and has the
// broker look in the backup for those that the topic's subjects lack.
func (s *Schemas) Check(ctx context.Context, cl *kgo.Client) {
	if !s.Unused {
		s.fail("check", s.check(ctx, cl))
	}
	if s.Failure != nil {
		s.Problems = append(s.Problems, "To try the schemas again, perhaps as another user, run `"+s.Command()+"`.")
	}
}

// Command returns the command line that repeats Restore and Check.
func (s *Schemas) Command() string {
	var flags []string
	if s.Request.From != "" {
		flags = append(flags, "--from", admin.ShellQuote(s.Request.From))
	}
	if !s.Request.At.IsZero() {
		flags = append(flags, "--at", admin.FormatMoment(s.Request.At))
	}
	return "ottla schema restore " + admin.ShellName(s.Request.Topic, flags...)
}

func (s *Schemas) check(ctx context.Context, cl *kgo.Client) error {
	used, err := sampleIDs(ctx, cl, s.Request.Topic)
	if err != nil {
		return err
	}
	missing, foreign, err := lookUp(ctx, cl, used)
	if err != nil || len(missing)+len(foreign) == 0 {
		return err
	}
	req := s.Request
	req.Backup, req.IDs = true, slices.Concat(missing, foreign)
	if err := s.send(ctx, cl, req); len(missing) > 0 { // foreign ids alone are normal with a record name strategy
		s.fail("read the backup of", err)
	}
	if missing, _, err = lookUp(ctx, cl, used); len(missing) == 0 {
		return err
	}
	fate := "The schemas were deleted permanently. If the backup has a moment with them, run " +
		"`ottla schema restore " + admin.ShellName(req.Topic, "--at TIME") + "`."
	if s.Failure != nil {
		fate = "The schemas are not restored."
	}
	s.Problems = append(s.Problems, fmt.Sprintf("Records of %s name schemas that the cluster's registry lacks: id %s. "+
		"Consumers that use this registry cannot decode them. %s", req.Topic, admin.Abbreviate(missing), fate))
	return nil
}

// sampleIDs outlasts a broker that has yet to learn that the restore has finished.
func sampleIDs(ctx context.Context, cl *kgo.Client, topic string) (used []infer.UsedID, err error) {
	const attempts, pause = 5, 500 * time.Millisecond
	for attempt := 1; ; attempt++ {
		// The request replaces the client's cached metadata, which may describe the name's previous topic.
		if _, err = admin.MetadataRequest(topic).RequestWith(ctx, cl); err == nil {
			used, err = infer.IDs(ctx, cl, topic, topicrestore.MaxSchemaIDs)
		}
		if !kerr.IsRetriable(err) || attempt == attempts || !retry.Sleep(ctx, pause) {
			return used, err
		}
	}
}

// lookUp returns the ids that the registry does not have, and those that it has only in other subjects.
func lookUp(ctx context.Context, cl *kgo.Client, used []infer.UsedID) (missing, foreign []string, _ error) {
	for _, u := range used {
		_, found, err := client.OverKafka(cl).InSubject(ctx, u.ID, u.Subject)
		switch code := api.CodeOf(err); {
		case code == api.SchemaNotFound:
			missing = append(missing, u.ID.String())
		case code == api.NoRoute: // the registry is off
		case err != nil && code.Status() != http.StatusForbidden:
			return nil, nil, err
		case !found:
			foreign = append(foreign, u.ID.String())
		}
	}
	return missing, foreign, nil
}

func (s *Schemas) send(ctx context.Context, cl *kgo.Client, req topicrestore.SchemasRequest) error {
	answer, err := schemasCall.Send(ctx, cl, req)
	s.Notes, s.Unused = append(s.Notes, answer.Notes...), answer.Unused
	for _, problem := range answer.Problems {
		if !slices.Contains(s.Problems, problem) {
			s.Problems, s.Failure = append(s.Problems, problem), cmp.Or(s.Failure, errors.New(problem))
		}
	}
	return err
}

func (s *Schemas) fail(action string, err error) {
	if err != nil {
		s.Problems = append(s.Problems, fmt.Sprintf("Cannot %s the schemas of topic %s: %v", action, s.Request.Topic,
			admin.Plain(err)))
		s.Failure = cmp.Or(s.Failure, err)
	}
}
