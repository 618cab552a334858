package status

import "time"

// VerifyBackup begins the rehearsal of a restore that Request.Probe names, or waits a few seconds for it. A broker
// runs one at a time, and ends one that no client polls.
const VerifyBackup Op = "verify-backup"

// BackupVerification is the JSON output of `ottla backup verify`. It has only Bytes until the rehearsal has ended.
type BackupVerification struct {
	Moment        time.Time `json:"moment,omitzero"`
	Topics        int       `json:"topics"`
	Partitions    int       `json:"partitions"`
	Bytes         int64     `json:"verified_bytes"`
	DownloadBytes int64     `json:"download_bytes"` // that a restore writes to its disk
	Warnings      []string  `json:"warnings"`
	Problems      []string  `json:"problems"`

	// Suspects has the requests with which leaders find the damaged objects of their tiered partitions.
	Suspects []Request `json:"-"`
}
