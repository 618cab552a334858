package kraft

import (
	"bytes"

	"ottla/protocol/config"
)

// HideSecrets returns a record's value for printing. If it is one of Kafka's metadata records, and
// holds a SCRAM credential or a sensitive broker config, the result is a copy with asterisks in
// their place. Any other value is returned as it is.
func HideSecrets(value []byte) []byte {
	if len(value) < 3 || value[0] != 1 || value[1] != keySCRAM && value[1] != keyConfig {
		return value
	}
	hidden := bytes.Clone(value)
	f := fields{rest: hidden[2:]}
	f.uvarint() // version
	overwrite := func() {
		secret := f.take(max(f.uvarint(), 1) - 1)
		for i := range secret {
			secret[i] = '*'
		}
	}
	if value[1] == keySCRAM {
		f.string() // user
		f.int8()   // mechanism
		overwrite()
		overwrite()
		overwrite()
		f.int32() // iterations
	} else {
		scope, _, name := config.Scope(f.int8()), f.string(), f.string()
		if !config.MayBeSecret(scope, name) {
			return value
		}
		overwrite()
	}
	if f.skipTags(); f.err != nil || len(f.rest) > 0 {
		return value
	}
	return hidden
}
