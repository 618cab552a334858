package image

// An image holds its secrets in the clear. This file encrypts them in the records that a node stores, and notes when
// stored records have a secret that should no longer be on a disk.

import (
	"fmt"
	"slices"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// EmptyWith is Empty for a node. It and the images that follow it open sealed secrets with s, which may be nil.
// Other images keep them sealed, and pass them on to their snapshots.
func EmptyWith(s *Sealer) *Image {
	i := Empty()
	i.sealer = s
	return i
}

// SecretsOutdatedAt returns the offset of the latest entry that has deleted or replaced a secret, or that has one in
// another form than Seal gives. It is 0 if there is none since the empty image.
func (i *Image) SecretsOutdatedAt() protocol.Offset { return i.secretsOutdatedAt }

func (i *Image) seals() bool {
	return i.sealer != nil && i.sealer.Seals && i.MetadataLevel() >= record.LevelOfCustody
}

// secretOf returns the field of a record that is to be sealed, or nil, and the name of its place. SCRAM keys are
// salted hashes, and a delegation token's record lacks its HMAC.
func secretOf(r *record.Record) (field *string, place string) {
	switch k := r.Kind.(type) {
	case *record.Record_AccessKey:
		return &k.AccessKey.Secret, "access key " + k.AccessKey.Id
	case *record.Record_MirrorProperty:
		if p := k.MirrorProperty; p.Name != "security.protocol" { // a mirror must never fall back to plaintext
			return p.Value, fmt.Sprintf("mirror %q %q", p.Mirror, p.Name)
		}
	case *record.Record_Config:
		if c := k.Config; isSecretConfig(c) {
			return c.Value, fmt.Sprintf("config %d %q %q", c.ResourceType, c.ResourceName, c.Name)
		}
	}
	return nil, ""
}

func isSecretConfig(c *record.Config) bool {
	scope := config.Scope(c.ResourceType)
	return (scope == config.Broker || scope == config.Group) && config.MayBeSecret(scope, c.Name)
}

func withSecret(r *record.Record, value string) *record.Record {
	r = record.Clone(r)
	field, _ := secretOf(r)
	*field = value
	return r
}

// Seal returns a record as this node stores it. It does not change r.
func (i *Image) Seal(r *record.Record) *record.Record {
	field, place := secretOf(r)
	if field == nil || IsSealed(*field) || !i.seals() {
		return r
	}
	return withSecret(r, i.sealer.Key().seal(place, *field))
}

// UnreadableSecrets returns the sorted names of the secrets that this node could not decrypt. It names a group only to
// a reader who may describe it. It visits every access key and every resource with configs.
func (i *Image) UnreadableSecrets(mayDescribeGroup func(string) bool) []string {
	return i.secretsThat(func(_, value string) bool { return IsSealed(value) }, mayDescribeGroup)
}

// HasSecrets reports whether the metadata holds an access key, a mirror's login or a secret config.
func (i *Image) HasSecrets() bool {
	notPublic := func(name, _ string) bool {
		return name != "security.protocol" && name != "ssl.endpoint.identification.algorithm" &&
			name != "ssl.enabled.protocols" && name != "ssl.cipher.suites" && name != "ssl.truststore.certificates"
	}
	return len(i.secretsThat(notPublic, func(string) bool { return true })) > 0
}

// secretsThat returns the sorted names of the secrets that match.
func (i *Image) secretsThat(match func(name, value string) bool, mayDescribeGroup func(string) bool) (names []string) {
	for _, k := range i.accessKeys.all() {
		if match(k.ID, k.Secret) {
			names = append(names, "access key "+k.ID)
		}
	}
	for _, m := range i.Mirrors() {
		for name, value := range m.Source.Properties {
			if match(name, value) {
				names = append(names, fmt.Sprintf("the login of mirror %q", m.Name))
				break
			}
		}
	}
	for r := range i.configs.all() {
		if r.scope != config.Broker && r.scope != config.Group {
			continue
		}
		for name, value := range i.Config(r.scope, r.name) {
			switch {
			case !match(name, value) || !config.MayBeSecret(r.scope, name):
			case r.scope == config.Broker && r.name == "":
				names = append(names, name+" of the cluster")
			case r.scope == config.Broker:
				names = append(names, name+" of broker "+r.name)
			case mayDescribeGroup(r.name):
				names = append(names, fmt.Sprintf("%s of group %q", name, r.name))
			default:
				names = append(names, name+" of a group that you may not describe")
			}
		}
	}
	slices.Sort(names)
	return names
}

// HasSecret reports whether a record sets or removes a secret.
func HasSecret(r *record.Record) bool {
	switch k := r.Kind.(type) {
	case *record.Record_Config:
		return isSecretConfig(k.Config)
	case *record.Record_AccessKey, *record.Record_AccessKeyRemoval, *record.Record_MirrorProperty,
		*record.Record_MirrorRemoval, *record.Record_ScramCredential, *record.Record_ScramCredentialRemoval:
		return true
	}
	return false
}

// openSecret returns r with its secret in the clear, if the node can open it.
func (e *editor) openSecret(r *record.Record) *record.Record {
	if e.next.sealer == nil {
		return r
	}
	outdated := e.dropsSecret(r)
	if field, place := secretOf(r); field != nil {
		value, misstored := e.next.sealer.open(place, *field, e.next.seals())
		r, outdated = withSecret(r, value), outdated || misstored
	}
	if outdated {
		e.next.secretsOutdatedAt = e.at
	}
	return r
}

// dropsSecret reports whether r deletes or replaces a secret. So does the upgrade to the level that seals them,
// because earlier releases have left theirs in the log.
func (e *editor) dropsSecret(r *record.Record) bool {
	switch k := r.Kind.(type) {
	case *record.Record_AccessKeyRemoval, *record.Record_ScramCredentialRemoval:
		return true
	case *record.Record_ScramCredential:
		key := scramKey{k.ScramCredential.User, int8(k.ScramCredential.Mechanism)}
		return e.old.scram.shard(key.hash())[key] != nil
	case *record.Record_MirrorRemoval:
		m := e.old.Mirror(k.MirrorRemoval.Name)
		return m != nil && len(m.Source.Properties) > 0
	case *record.Record_MirrorProperty:
		m := e.old.Mirror(k.MirrorProperty.Mirror)
		return m != nil && m.Source.Properties[k.MirrorProperty.Name] != ""
	case *record.Record_Config:
		c := k.Config
		return isSecretConfig(c) && e.old.Config(config.Scope(c.ResourceType), c.ResourceName)[c.Name] != ""
	case *record.Record_FeatureLevel:
		was := e.old.Feature(record.Feature)
		return k.FeatureLevel.Name == record.Feature && 0 < was && was < record.LevelOfCustody &&
			k.FeatureLevel.Level >= int32(record.LevelOfCustody)
	}
	return false
}
