package sigv4

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"ottla/internal/queue/sqs/api"
)

const (
	maxSkew        = 15 * time.Minute
	maxRegionBytes = 64
	maxHeaderBytes = 2048 // of Authorization
)

// Signature is what a request claims.
type Signature struct {
	KeyID string

	scope   string // DAY/REGION/sqs/aws4_request
	date    string
	headers string // the names of the signed headers, with semicolons between them
	value   string
}

// split reads an Authorization header. The parts that it lacks stay empty.
func split(header string) (s Signature) {
	parameters, ok := strings.CutPrefix(header, Algorithm+" ")
	if !ok || len(header) > maxHeaderBytes {
		return s
	}
	for parameter := range strings.SplitSeq(parameters, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(parameter), "="); name {
		case "Credential":
			s.KeyID, s.scope, _ = strings.Cut(value, "/")
		case "SignedHeaders":
			s.headers = value
		case "Signature":
			s.value = value
		}
	}
	return s
}

// KeyID returns the access key that a request names, without verifying it.
func KeyID(r *http.Request) string { return split(r.Header.Get("Authorization")).KeyID }

// Region returns the region for which a request is signed, without verifying it. It is us-east-1 if the request
// names none that is safe to put into an ARN.
func Region(r *http.Request) string {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	_, rest, _ := strings.Cut(split(r.Header.Get("Authorization")).scope, "/")
	region, _, _ := strings.Cut(rest, "/")
	if region == "" || len(region) > maxRegionBytes || strings.Trim(region, allowed) != "" {
		return defaultRegion
	}
	return region
}

// Parse reads a request's signature, and checks its form and age. KeyID may be set despite an error. An error is an
// *api.Error, and never quotes the Authorization header, where a confused client may have put a secret.
func Parse(r *http.Request, now time.Time) (Signature, error) {
	header := r.Header.Get("Authorization")
	s := split(header)
	s.date = r.Header.Get(dateHeader)
	switch {
	case header == "":
		return s, api.MissingAuthentication.Errorf(
			`The request is missing an authentication token. Sign it with an access key from "ottla user key".`)
	case s.scope == "" || s.headers == "" || s.value == "":
		return s, api.IncompleteSignature.Errorf("The Authorization header must have the algorithm %s and the "+
			"parameters Credential, SignedHeaders and Signature, in at most %d bytes.", Algorithm, maxHeaderBytes)
	case strings.Count(s.scope, "/") != 3:
		return s, api.IncompleteSignature.Errorf("Credential must have the form KEY/DAY/REGION%s.", scopeSuffix)
	case !strings.HasSuffix(s.scope, scopeSuffix):
		return s, api.SignatureDoesNotMatch.Errorf("Credential must be scoped to %s.", scopeSuffix[1:])
	case strings.Contains(r.Header.Get("X-Amz-Content-Sha256"), "PAYLOAD"):
		return s, api.IncompleteSignature.Errorf("The signature must cover the whole body.")
	}
	if err := s.checkHeaders(r); err != nil {
		return s, err
	}
	return s, s.checkDate(now)
}

func (s *Signature) checkHeaders(r *http.Request) error {
	names := strings.Split(s.headers, ";")
	for name := range strings.SplitSeq(requiredHeaders(r), ";") {
		if !slices.Contains(names, name) {
			return api.IncompleteSignature.Errorf("SignedHeaders must include %s.", name)
		}
	}
	// A large header that is named many times would be copied and hashed as often.
	slices.Sort(names)
	if len(slices.Compact(names)) < len(names) || s.headers != strings.ToLower(s.headers) {
		return api.IncompleteSignature.Errorf("SignedHeaders must name each header once, in lower case.")
	}
	return nil
}

// checkDate begins its messages with Amazon's words, by which some SDKs know to correct their clock.
func (s *Signature) checkDate(now time.Time) error {
	signed, err := time.Parse(dateLayout, s.date)
	switch day, _, _ := strings.Cut(s.scope, "/"); {
	case err != nil || len(s.date) != len(dateLayout):
		return api.IncompleteSignature.Errorf("The header %s must have the form YYYYMMDDTHHMMSSZ.", dateHeader)
	case day != s.date[:len(dayLayout)]:
		return api.SignatureDoesNotMatch.Errorf("The day in Credential differs from that in %s.", dateHeader)
	case now.Sub(signed) > maxSkew:
		return api.SignatureDoesNotMatch.Errorf("Signature expired: %s is now earlier than %s (%s - %.0f min.)",
			s.date, formatDate(now.Add(-maxSkew)), formatDate(now), maxSkew.Minutes())
	case signed.Sub(now) > maxSkew:
		return api.SignatureDoesNotMatch.Errorf("Signature not yet current: %s is still later than %s (%s + %.0f min.)",
			s.date, formatDate(now.Add(maxSkew)), formatDate(now), maxSkew.Minutes())
	}
	return nil
}

func formatDate(t time.Time) string { return t.UTC().Format(dateLayout) }
