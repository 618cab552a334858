//go:build clients

package clients

import (
	"context"
	"os/exec"
	"testing"
)

func TestRESTClientsNeedOnlyTheURL(t *testing.T) {
	// pymapr-kafkarest imports python-slugify without declaring it.
	dir := installPackages(t, `python3 -m venv "$0"
		"$0/bin/pip" install --quiet --only-binary :all: nlp-kafka-rest-api==1.0.0 pymapr-kafkarest==0.1.1 \
			python-slugify==10.0.1 requests==2.34.2`)
	c := startOpenRegistry(t, "--http", "/rest")
	for _, client := range []string{"nlp", "pymapr"} {
		t.Run(client, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			cmd := exec.CommandContext(ctx, dir+"/bin/python", "-B", "testdata/rest_clients.py", client)
			cmd.Args = append(cmd.Args, c.urls...)
			cmd.Env = isolatedEnvironment(t)
			standardOutput(t, cmd)
		})
	}
}
