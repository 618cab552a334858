package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/registry/api"
)

func TestHTTPFailuresNameTheCauseAndHideTheLogin(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "s3cret/" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		switch r.URL.EscapedPath() {
		case "/root/subjects/a%2Fb/versions":
			fmt.Fprint(w, "[7]")
		case "/root/subjects/moved/versions":
			http.Redirect(w, r, "/root/subjects/a%2Fb/versions", http.StatusFound)
		case "/root/subjects/huge/versions":
			fmt.Fprint(w, strings.Repeat(" ", api.MaxResponseBytes+1))
		case "/root/subjects/closed/versions":
			panic(http.ErrAbortHandler)
		default:
			fmt.Fprint(w, "<html>")
		}
	}))
	defer server.Close()
	c, err := OverHTTP(HTTPConfig{URL: strings.Replace(server.URL, "//", "//alice:s3cret%2F@", 1) + "/root/"})
	if err != nil {
		t.Fatal(err)
	}
	for subject, want := range map[string]string{
		"a/b": "[7] <nil>", "moved": "redirects", "huge": "more than", "closed": server.URL,
		"page": "not a schema registry's",
	} {
		got := fmt.Sprint(c.Versions(t.Context(), subject, false))
		if !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%s: got %s, want %s", subject, got, want)
		}
	}
}

func TestMalformedURLIsNotQuoted(t *testing.T) {
	for _, url := range []string{
		"a:s3cret@host", "http://a:s3cret%@host", "http://a:1/s3cret@host", "http://a:#s3cret@host",
	} {
		if _, err := OverHTTP(HTTPConfig{URL: url}); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// otherBroker ignores tagged fields.
type otherBroker struct{}

func (otherBroker) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	return req.ResponseKind(), nil
}

func TestWhatTheKafkaProtocolCannotCarry(t *testing.T) {
	c := OverKafka(otherBroker{})
	if _, err := c.Contexts(t.Context()); !errors.Is(err, ErrNoRegistry) {
		t.Errorf("a broker without the tag: %v", err)
	}
	large := api.Schema{Subject: "s", Content: api.Content{Text: strings.Repeat(" ", 1<<20)}}
	if _, err := c.Register(t.Context(), large, false); api.CodeOf(err) != api.SchemaTooLarge {
		t.Errorf("a large request: %v", err)
	}
}
