package api

import "testing"

func TestBothCodesOfAnIncompatibleSchemaAreUnderstood(t *testing.T) {
	for _, body := range []string{`{"error_code":409}`, `{"error_code":40901}`} {
		if got := CodeOf(Response{409, []byte(body)}.Err()); got != Incompatible || got.Status() != 409 {
			t.Errorf("%s has the code %d", body, got)
		}
	}
}
