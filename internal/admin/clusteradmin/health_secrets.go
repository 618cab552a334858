package clusteradmin

import (
	"fmt"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

// KindSecretsUnreadable is the Finding that a broker cannot decrypt secrets in the metadata.
const KindSecretsUnreadable = "secrets_unreadable"

func unreadableSecrets(id int32, r *report.Node) []admin.Finding {
	if r.UnreadableSecretCount == 0 {
		return nil
	}
	names := strings.Join(r.UnreadableSecrets, ", ")
	if more := r.UnreadableSecretCount - len(r.UnreadableSecrets); more > 0 {
		names += fmt.Sprintf(", and %d more", more)
	}
	return []admin.Finding{{Kind: KindSecretsUnreadable, Node: id, Message: fmt.Sprintf(
		"node %d cannot use what was encrypted with another cluster secret: %s. Start the node once with the old "+
			"secret, or set the values again or delete them. An access key has to be deleted and created again",
		id, names)}}
}
