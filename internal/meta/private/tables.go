package private

import "ottla/protocol"

// TablesTag asks a broker about the Iceberg tables that it commits. The question is a status.TableQuestion of
// internal/storage, and the answer a status.TableAnswer.
const TablesTag = 10_087

// TableRights are those of the caller of TablesTag. Its functions are valid only until the feature's call returns.
type TableRights struct {
	Permits func(protocol.Operation, protocol.Resource) bool
	// Denied records a refusal in the audit log.
	Denied func(protocol.Operation, protocol.Resource)
	// Administrator says that the caller is a super user, or that an ACL allows it Alter on the cluster.
	Administrator bool
}
