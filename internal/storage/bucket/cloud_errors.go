package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// cloudRefusal is an error document of Azure or Google.
type cloudRefusal struct {
	XMLName                   xml.Name `xml:"Error"`
	Code, Message             string
	Details                   string // Google's
	AuthenticationErrorDetail string // Azure's

	text string // all of the above in one line, without secrets
}

// explain turns a failure without an error document into one line. The status is 0 if there was no response.
func (c *cloud) explain(a *attempt, status int, err error) error {
	switch {
	case errors.Is(err, ErrShort), errors.Is(err, errWrongRange):
		return err
	case context.Cause(a.ctx) != nil:
		return explainEnded(a, c.endpoint)
	}
	return explainConnection(c.endpoint, c.service, c.credentials, status, err)
}

// explainRefusal explains a response with an error status to a request that used keys.
func (c *cloud) explainRefusal(a *attempt, response *http.Response, keys *lease) error {
	status := response.StatusCode
	document, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return c.explain(a, status, err)
	}
	var e cloudRefusal
	fromStore := xml.Unmarshal(document, &e) == nil && e.Code != ""
	a.noteFailure(status, e.Code, response.Header.Get("Retry-After"))
	e.text = fmt.Sprintf("HTTP %d %s: %s %s%s", status, e.Code, e.Message, e.Details, e.AuthenticationErrorDetail)
	e.text = oneLine(hide(e.text, keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID))

	hasToken := keys.SessionToken != ""
	rejected := status == http.StatusUnauthorized || e.Code == "AuthenticationFailed" || e.Code == "ExpiredToken"
	date, dateErr := http.ParseTime(response.Header.Get("Date"))
	skew := time.Since(date).Abs()
	switch {
	case hasToken && rejected:
		refusal := fmt.Errorf("%s rejects the token of %s (%s)", c.endpoint, c.credentials.accessKeyName, e.text)
		return c.credentials.replace(a.ctx, keys, refusal)
	case status == http.StatusRequestedRangeNotSatisfiable:
		return ErrShort
	case !fromStore && status == http.StatusBadRequest && bytes.Contains(document, []byte("HTTPS")):
		return c.explain(a, status, errPlainToTLS)
	case !fromStore:
		return c.explain(a, status, errOtherServer)
	case busy(status), a.throttled:
		return transientError{fmt.Errorf("the store at %s is busy or has failed (%s)", c.endpoint, e.text)}
	case !hasToken && status == http.StatusForbidden && dateErr == nil && skew > 15*time.Minute:
		return fmt.Errorf("this node's clock differs from the store's by %s, so the store refuses its signatures: "+
			"synchronize both clocks", skew.Round(time.Minute))
	}
	if err := c.provider.cause(e); err != nil {
		return err
	}
	return fmt.Errorf("the store at %s refused the request (%s)", c.endpoint, e.text)
}
