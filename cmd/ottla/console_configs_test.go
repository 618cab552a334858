package main

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestConsoleSetsAListenersSecretAndNeverShowsIt(t *testing.T) {
	n := startFailingNode(t)
	defer n.stop(t)
	const name, secret = "listener.name.plaintext.ssl.keystore.password", "open-sesame"
	page := fmt.Sprintf("/console/configs?id=1&q=%s&edit=%[1]s", name)
	if _, form := n.browse(t, page, nil); !strings.Contains(form, `type="password"`) {
		t.Fatalf("no form for a listener's config that is not set yet: %s", form)
	}
	_, answer := n.browse(t, page, url.Values{"value": {secret}})
	if _, list := n.browse(t, page, nil); !strings.Contains(list, "Hidden") || strings.Contains(answer+list, secret) {
		t.Errorf("the secret is not set, or is shown: %s%s", answer, list)
	}
}
