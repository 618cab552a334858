package external

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// behind puts a proxy before f, which answers a request itself if intercept returns a status.
func (f *fake) behind(prefix string, intercept func(*http.Request) int) {
	f.client = connect(f.T, Config{Token: f.token, Files: f.client.config.Files}, func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		status, body := intercept(r), object{"overrides": object{"prefix": prefix}}
		if r.RequestURI == "/catalog/v1/config" {
			status = http.StatusOK
		} else if status == 0 {
			r.RequestURI = strings.Replace(r.RequestURI, "/catalog/v1/"+prefix, "/v1/p%2Fq", 1)
			status, body = f.serve(r)
		}
		w.WriteHeader(status)
		f.check(json.NewEncoder(w).Encode(body))
	})
	f.client.root = f.client.config.URL + "/catalog/v1"
}

func TestLakekeeperProtectsACopyUntilWeRemoveIt(t *testing.T) {
	const warehouse = "0190c0de-0000-7000-8000-0123456789ab"
	f, answers := newFake(t), []int{403, 200}
	f.behind(warehouse, func(r *http.Request) (status int) {
		var forced bool
		if r.RequestURI, forced = strings.CutSuffix(r.RequestURI, "&force=true"); r.Method == http.MethodDelete && !forced {
			return http.StatusConflict
		}
		if f.table != nil && r.RequestURI == "/management/v1/warehouse/"+warehouse+"/table/"+f.table.TableUUID+"/protection" {
			if body, _ := io.ReadAll(r.Body); string(body) == `{"protected":true}` && len(answers) > 0 {
				status, answers = answers[0], answers[1:]
			}
		}
		return status
	})
	for _, want := range []error{ErrUnprotected, nil, nil} {
		if err := f.publish(version(1)); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		f.expect("1/10: 1/10")
	}
	f.check(f.client.Remove(t.Context(), "ottla", "t", "ours"))
}

func TestCreateSendsOurLocationOnlyWhereOurFilesAreSafe(t *testing.T) {
	for _, c := range []struct {
		file, refused string
		want          []string
	}{
		{"", "nothing", []string{""}}, // the catalog does not say how it names its files
		{"v1", "nothing", []string{""}},
		{"v1", "", []string{"", home + "/catalog"}},
		{"0-a", "nothing", []string{"", home}},
		{"0-a", "", []string{"", home + "/catalog", home}},
		{"0-a", home, []string{"", home, ""}},
	} {
		f := newFake(t)
		f.file, f.answers["create "+c.refused], f.answers["set-location"] = c.file, 400, 400
		err := f.publish(version(1))
		f.expect("1/10: 1/10")
		if !slices.Equal(f.created, c.want) {
			t.Errorf("%+v: created at %q", c, f.created)
		}
		if f.table.Location != home {
			expectError(t, err, "register: status 404")
		} else if err != nil || f.table.Properties[metadataPathProperty] != home+catalogMetadata {
			t.Errorf("%+v: got %v with %v", c, err, f.table.Properties)
		}
	}
}

func TestADirectoryOffersItsLocationAndFallsBackQuietly(t *testing.T) {
	for status, want := range map[int]string{0: "file:///store/t", 400: "s3://theirs--table-s3"} {
		f := newFake(t)
		f.client.config.Files.URL, f.answers["set-location"] = "file:///store", status
		f.answers["register"] = http.StatusServiceUnavailable
		if err := f.publish(versionAt("file:///store/t", 1)); err != nil || f.table.Location != want {
			t.Errorf("got %v at %s, want %s", err, f.table.Location, want)
		}
		f.expect("1/10: 1/10")
	}
}

func TestPassingFailuresOfRegisterLeaveNoTrace(t *testing.T) {
	f, answers := newFake(t), []int{503, 401, 401, 409, 500}
	f.answers = nil
	f.behind("lake", func(r *http.Request) (status int) {
		if strings.HasSuffix(r.RequestURI, "/register") && len(answers) > 0 {
			status, answers = answers[0], answers[1:]
		}
		return status
	})
	expectError(t, f.publish(version(1)), "status 503")
	expectError(t, f.publish(version(1)), "status 401")
	if err := f.publish(version(1)); err != nil || len(f.created) > 0 {
		t.Errorf("got %v, and copies were created at %q", err, f.created)
	}
	f.expectFiles("catalog/metadata/*", 1)
}
