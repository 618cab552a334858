package txn

import (
	"time"

	"ottla/protocol/config"
)

// Settings are what the broker's configuration says of transactions.
type Settings struct {
	MaxTimeout  time.Duration // transaction.max.timeout.ms
	AbortCheck  time.Duration // transaction.abort.timed.out.transaction.cleanup.interval.ms
	Expiry      time.Duration // transactional.id.expiration.ms
	ExpiryCheck time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms
	// Patience is how long a request waits for the transaction before it to end, before it is answered with CONCURRENT_TRANSACTIONS: add.partitions.to.txn.retry.backoff.max.ms
	Patience time.Duration
}

// SettingsOf reads a configuration.
func SettingsOf(v config.Values) Settings {
	return Settings{
		MaxTimeout:  v.Millis("transaction.max.timeout.ms"),
		AbortCheck:  v.Millis("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
		Expiry:      v.Millis("transactional.id.expiration.ms"),
		ExpiryCheck: v.Millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
		Patience:    v.Millis("add.partitions.to.txn.retry.backoff.max.ms"),
	}
}
