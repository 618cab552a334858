package ottla

import (
	"log/slog"
	"strings"
	"testing"
)

func TestAByteOrderMarkInTheSecretIsKeptAndReported(t *testing.T) {
	for mark, warns := range map[string]bool{"": false, "\ufeff": true, "\xff\xfe": true, "\xfe\xff": true} {
		var logged strings.Builder
		n := &Node{}
		secret := mark + "sixteen characters"
		n.Secret, n.Logger = secret, slog.New(slog.NewTextHandler(&logged, nil))
		if err := n.loadSecret(); err != nil || n.Secret != secret {
			t.Errorf("mark %q: the secret changed, or %v", mark, err)
		}
		if got := logged.String(); strings.Contains(got, "byte order mark") != warns || strings.Contains(got, "sixteen") {
			t.Errorf("mark %q: logged %q", mark, got)
		}
	}
}
