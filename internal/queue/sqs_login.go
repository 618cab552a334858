package queue

import (
	"net/http"
	"time"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/meta/accesskey"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/sigv4"
	"ottla/protocol"
	"ottla/protocol/audit"
)

var errUnknownAccessKey = api.InvalidClientTokenID.Errorf(
	"The security token included in the request is invalid: the cluster has no access key with this id.")

// keyLogins checks signatures against the access keys in the metadata.
type keyLogins struct {
	images   feature.Images
	audit    *audit.Log
	verifier sigv4.Verifier
}

// logIn finds the user whose access key has signed a request. It calls readBody only for a known key. An error is an
// *api.Error, or comes from readBody.
func (l *keyLogins) logIn(r *http.Request, readBody func() ([]byte, error)) (audit.Client, error) {
	client := httpserver.Client(r.RemoteAddr)
	signature, err := sigv4.Parse(r, time.Now())
	key := l.images.Image().AccessKey(signature.KeyID)
	refuse := func(cause error) (audit.Client, error) {
		l.auditFailure(client, signature.KeyID, key, cause)
		return client, cause
	}
	if err != nil {
		return refuse(err)
	}
	if key == nil || image.IsSealed(key.Secret) { // the ciphertext must not pass for the secret
		return refuse(errUnknownAccessKey)
	}
	body, err := readBody()
	if err != nil {
		return client, err
	}
	if key = l.images.Image().AccessKey(key.ID); key == nil { // deleted while a slow body arrived
		return refuse(errUnknownAccessKey)
	}
	if err := l.verifier.Verify(signature, r, body, key.Secret); err != nil {
		return refuse(err)
	}
	client.Principal = protocol.Principal{Type: "User", Name: key.User}
	return client, nil
}

func (l *keyLogins) auditFailure(client audit.Client, id string, key *image.AccessKey, cause error) {
	user, reason := "", cause.Error()
	if key != nil {
		user = key.User
	}
	if accesskey.ValidID(id) { // anything else may be a secret in the wrong variable
		reason = "access key " + id + ": " + reason
	}
	l.audit.LoginFailed(client, sigv4.Algorithm, user, reason)
}
