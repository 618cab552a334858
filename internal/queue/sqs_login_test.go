package queue

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/accesskey"
	"ottla/internal/queue/sqs/sigv4"
	"ottla/protocol/audit"
)

type imageWithKeys struct{ img *image.Image }

func (i *imageWithKeys) Image() *image.Image { return i.img }

func (i *imageWithKeys) apply(r *record.Record) {
	i.img, _ = i.img.Apply(i.img.Offset()+1, 1, []*record.Record{r})
}

func TestLoginWithAnAccessKey(t *testing.T) {
	key, other := accesskey.Generate("alice"), accesskey.Generate("alice")
	for name, c := range map[string]struct {
		id, secret                 string
		deletedMeanwhile, wantRead bool
		wantAudit                  string // empty: the login succeeds
	}{
		"valid":        {key.ID, key.Secret, false, true, ""},
		"wrong secret": {key.ID, other.Secret, false, true, `user=alice reason="access key ` + key.ID},
		"unknown key":  {other.ID, key.Secret, false, false, other.ID},
		"swapped":      {key.Secret, key.ID, false, false, "no access key"},
		"deleted":      {key.ID, key.Secret, true, true, "no access key"},
	} {
		var log strings.Builder
		images, read := &imageWithKeys{image.Empty()}, false
		images.apply(record.Of(&record.AccessKey{Id: key.ID, User: key.User, Secret: key.Secret}))
		logins := keyLogins{images: images, audit: audit.New(slog.New(slog.NewTextHandler(&log, nil)))}
		r := httptest.NewRequest(http.MethodPost, "http://localhost/", nil)
		sigv4.Sign(r, nil, c.id, c.secret, time.Now())
		client, err := logins.logIn(r, func() ([]byte, error) {
			if read = true; c.deletedMeanwhile {
				images.apply(record.Of(&record.AccessKeyRemoval{Id: key.ID}))
			}
			return nil, nil
		})
		logins.audit.Close()
		valid := c.wantAudit == ""
		if (err == nil) != valid || (client.Principal.String() == "User:alice") != valid || read != c.wantRead {
			t.Errorf("%s: user %v, body read: %v, error: %v", name, client.Principal, read, err)
		}
		if !strings.Contains(log.String(), c.wantAudit) || strings.Contains(log.String(), key.Secret) {
			t.Errorf("%s: the audit log has %q", name, &log)
		}
	}
}
