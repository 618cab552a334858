// Package sigv4 verifies AWS Signature Version 4 in the Authorization header of SQS requests.
//
// A signature covers the method, path, query and body, and the headers that the client lists, which must include
// the host, the date and any X-Amz-Target. Any region is accepted. As at Amazon, a request can be replayed until
// its date is 15 minutes old; only TLS prevents that.
//
// Parse checks all that needs neither the secret nor the body, so that a stranger cannot make a node read a body.
package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// Algorithm is the scheme of the Authorization header.
	Algorithm = "AWS4-HMAC-SHA256"

	defaultRegion = "us-east-1"
	scopeSuffix   = "/sqs/aws4_request"
	dateHeader    = "X-Amz-Date"
	dayLayout     = "20060102"
	dateLayout    = dayLayout + "T150405Z"
)

// requiredHeaders lists what a signature must cover. The Query protocol has its action in the body or URL.
func requiredHeaders(r *http.Request) string {
	if r.Header.Get("X-Amz-Target") == "" {
		return "host;x-amz-date"
	}
	return "host;x-amz-date;x-amz-target"
}

// Sign signs a request that has all its other headers, for the region us-east-1.
func Sign(r *http.Request, body []byte, keyID, secret string, now time.Time) {
	now = now.UTC()
	s := Signature{
		date: now.Format(dateLayout), scope: now.Format(dayLayout) + "/" + defaultRegion + scopeSuffix,
		headers: requiredHeaders(r),
	}
	r.Header.Set(dateHeader, s.date)
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		Algorithm, keyID, s.scope, s.headers, s.compute(r, body, deriveKey(secret, s.scope))))
}

// deriveKey returns the signing key for one day, region and service.
func deriveKey(secret, scope string) []byte {
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, []byte(part))
	}
	return key
}

func mac(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}

// compute returns the signature that a request should have, in hexadecimal.
func (s *Signature) compute(r *http.Request, body, key []byte) []byte {
	b := appendLines(make([]byte, 0, 512), r.Method, canonicalPath(r.URL), canonicalQuery(r.URL))
	for name := range strings.SplitSeq(s.headers, ";") {
		b = appendHeader(b, r, name)
	}
	bodyHash := sha256.Sum256(body)
	requestHash := sha256.Sum256(hex.AppendEncode(appendLines(b, "", s.headers), bodyHash[:]))
	b = hex.AppendEncode(appendLines(b[:0], Algorithm, s.date, s.scope), requestHash[:])
	return hex.AppendEncode(b[:0], mac(key, b))
}

func appendLines(b []byte, lines ...string) []byte {
	for _, line := range lines {
		b = append(append(b, line...), '\n')
	}
	return b
}

// appendHeader joins a header's values with commas, and collapses their spaces.
func appendHeader(b []byte, r *http.Request, name string) []byte {
	values := r.Header.Values(name)
	switch name { // net/http takes these out of the headers
	case "host":
		values = []string{r.Host}
	case "transfer-encoding":
		values = r.TransferEncoding
	}
	b = append(append(b, name...), ':')
	for i, value := range values {
		if i > 0 {
			b = append(b, ',')
		}
		separator := ""
		for word := range strings.FieldsSeq(value) {
			b, separator = append(append(b, separator...), word...), " "
		}
	}
	return append(b, '\n')
}

// canonicalPath normalizes the path and escapes it a second time, as every service but S3 does.
func canonicalPath(u *url.URL) string {
	sent := u.EscapedPath()
	clean := path.Clean("/" + sent)
	if clean == "/" {
		return clean
	}
	if strings.HasSuffix(sent, "/") {
		clean += "/"
	}
	return strings.ReplaceAll(escape(clean), "%2F", "/")
}

// canonicalQuery sorts the parameters by escaped name and value.
func canonicalQuery(u *url.URL) string {
	if u.RawQuery == "" {
		return ""
	}
	escaped := url.Values{}
	for name, values := range u.Query() {
		for _, value := range values {
			escaped.Add(escape(name), escape(value))
		}
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(escaped)) {
		for _, value := range slices.Sorted(slices.Values(escaped[name])) {
			pairs = append(pairs, name+"="+value)
		}
	}
	return strings.Join(pairs, "&")
}

// escape leaves only the unreserved characters of RFC 3986.
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
