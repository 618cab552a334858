package membership

import (
	"log/slog"
	"strings"
	"testing"

	"ottla/log/vfs"
	"ottla/protocol/peer"
)

func TestAByteOrderMarkInTheSecretIsKeptAndReported(t *testing.T) {
	for mark, warns := range map[string]bool{"": false, "\ufeff": true, "\xff\xfe": true, "\xfe\xff": true} {
		var logged strings.Builder
		secret := mark + "sixteen characters"
		loaded, err := LoadSecret(vfs.NewMem(), "data", secret, Seeds{}, slog.New(slog.NewTextHandler(&logged, nil)))
		if err == nil {
			_, err = peer.ParseSecret(loaded)
		}
		if err != nil || loaded != secret {
			t.Errorf("mark %q: the secret changed, or %v", mark, err)
		}
		if got := logged.String(); strings.Contains(got, "byte order mark") != warns ||
			strings.Contains(got, "sixteen") {
			t.Errorf("mark %q: logged %q", mark, got)
		}
	}
}
