package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"ottla/controller/membership"
	"ottla/internal/registry"
	"ottla/internal/storage"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
)

// Config has the same fields as ottla.Config, which documents them and is converted to it.
type Config struct {
	Data            string
	Listen          string
	Advertise       string
	HTTP            string
	NodeID          *int32
	Join            []string
	BootstrapExpect int
	Secret          string
	Storage         string
	Registry        string
	Properties      map[string]string
	Logger          *slog.Logger
	FS              vfs.FS
	DialFunc        func(ctx context.Context, network, address string) (net.Conn, error)
	ListenFunc      func(ctx context.Context, network, address string) (net.Listener, error)
}

const (
	defaultData = "ottla-data"
	firstNodeID = 1
	secretKey   = "ottla.cluster.secret"

	// deadHostTimeout is how soon a connection to a vanished host should end. Raft messages have no
	// responses that could time out, so TCP would retransmit them for a quarter of an hour, and a
	// host that returned would hear nothing for up to two minutes.
	deadHostTimeout = 5 * time.Second
)

// settings is a Config with everything that Properties decide filled in.
type settings struct {
	Config
	dirs       []string           // log directories; the metadata log lives in the first
	nodeID     *protocol.BrokerID // nil: the data directory's, or an assigned one
	roles      protocol.Roles
	addresses  listener.Plan
	references config.Resolved
	// kafkaQuorum says that Kafka's settings name the controllers and their listener.
	kafkaQuorum bool
	// secretOptional says that nodes may authenticate without the cluster secret; see admission.go.
	secretOptional bool
	// anonymousNodes says that they may do without credentials too, where their listeners ask for none.
	anonymousNodes bool
	// closed says that the node listens only on loopback, because nothing has asked for more.
	closed bool
	// ownNetwork says that the caller both listens and dials for the node, whose addresses are then not the host's.
	ownNetwork bool
	// checkOnly says that the node belongs to Check, and must not use the network.
	checkOnly bool
	// The properties that are no broker settings, for Check.
	unknownNames, topicNames []string
	// lookupHost is nil if the caller has its own DialFunc, which may not use the system's names.
	lookupHost func(ctx context.Context, host string) ([]string, error)
}

// resolve checks the Config and fills in its defaults. It creates no file and opens no socket, so a
// refusal leaves nothing behind.
func (c Config) resolve() (*settings, error) {
	s := &settings{Config: c, ownNetwork: c.ListenFunc != nil && c.DialFunc != nil}
	if s.Logger == nil {
		s.Logger = slog.Default()
	}
	if s.ListenFunc == nil {
		s.ListenFunc = (&net.ListenConfig{}).Listen
	}
	if s.DialFunc == nil {
		s.DialFunc, s.lookupHost = nodeDialer().DialContext, net.DefaultResolver.LookupHost
	}
	var err error
	if s.FS == nil {
		if s.FS, err = vfs.System(); err != nil {
			return nil, err
		}
	}
	if err := s.resolveProperties(); err != nil {
		return nil, s.references.Conceal(err)
	}
	s.warnUnused(c)
	return s, nil
}

func (s *settings) resolveProperties() error {
	s.setFromField(storage.URLKey, s.Storage)
	s.setFromField(registry.AddressKey, s.Registry)
	if err := s.resolveReferences(); err != nil {
		return err
	}
	s.resolveAuthorizer()
	if err := errors.Join(listener.CheckPlugins(s.Properties), config.ValidateProperties(s.Properties)); err != nil {
		return err
	}
	s.Secret = cmp.Or(s.Secret, s.static().String(secretKey))
	s.resolveRoles()
	for _, step := range []func() error{s.resolveDirs, s.resolveNodeID, s.resolveAddresses, s.checkSecurityNames} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// checkSecurityNames looks for security settings that would be ignored by mistake. They stop a node
// that has security, if they weaken it. The others are logged, one line for each.
func (s *settings) checkSecurityNames() error {
	var failed []error
	for _, mistake := range listener.FindMisspelt(s.Properties, s.addresses) {
		switch {
		case !s.secured():
			s.Logger.Warn("a security setting is misspelt: the node runs without encryption, logins or ACLs",
				"cause", mistake)
		case errors.Is(mistake, listener.ErrSecurity):
			failed = append(failed, mistake)
		default:
			s.Logger.Warn("a security setting is misspelt and has no effect", "cause", mistake)
		}
	}
	u := config.FindUnused(s.Properties)
	idle := slices.Concat(s.addresses.DormantSecurity(s.Properties), u.Unsupported, u.TopicLevel, u.Unknown)
	isIdle := func(name string) bool { return !s.secured() || slices.Contains(idle, name) }
	if err := s.unresolved(isIdle); err != nil {
		s.Logger.Warn("a setting has no effect", "cause", err)
	}
	return errors.Join(append(failed, s.unresolved(func(name string) bool { return !isIdle(name) }))...)
}

// static reads the properties alone. They have passed config.ValidateProperties.
func (s *settings) static() config.Values { return config.Values{Static: s.Properties} }

// refuse is the error about a property that stops the start.
func (s *settings) refuse(name, format string, args ...any) error {
	return config.Refuse(name, s.Properties[name], format, args...)
}

// warnUnused logs, by cause, every property that has no effect. given is the Config before resolve.
func (s *settings) warnUnused(given Config) {
	u := config.FindUnused(s.Properties)
	dormant := s.addresses.DormantSecurity(s.Properties)
	isDormant := func(name string) bool { return slices.Contains(dormant, name) }
	dormantCause := "every client is admitted, without encryption or authentication"
	if s.secured() {
		dormantCause = "no listener or authorizer of this node uses them"
	}
	var secrets []string
	if own := strings.TrimSpace(s.Properties[secretKey]); own != "" && own != strings.TrimSpace(s.Secret) {
		secrets = []string{secretKey}
	}
	plugin := slices.DeleteFunc(slices.Concat(u.Unsupported, u.Unknown), func(name string) bool {
		return !isStoragePluginSetting(name)
	})
	u.Unsupported = slices.DeleteFunc(u.Unsupported, isStoragePluginSetting)
	u.Unknown = slices.DeleteFunc(u.Unknown, isStoragePluginSetting)
	u.Unknown = slices.DeleteFunc(u.Unknown, isDormant)
	s.unknownNames, s.topicNames = u.Unknown, u.TopicLevel
	for _, w := range []struct {
		cause string
		names []string
	}{
		{dormantCause, dormant},
		{s.storagePluginCause(), plugin},
		{"not supported by this version", slices.DeleteFunc(u.Unsupported, isDormant)},
		{"the node does not open this listener", s.addresses.Unused},
		{"overridden by a flag", s.overridden(given)},
		{"overridden by another secret, from OTTLA_SECRET or --secret-file", secrets},
		{"overridden by another property", u.Shadowed},
		{"topic configs, which are set on a topic", u.TopicLevel},
		{"unknown names", u.Unknown},
	} {
		if len(w.names) > 0 {
			s.Logger.Warn("these properties have no effect", "names", w.names, "cause", w.cause)
		}
	}
}

// overridden lists the properties in whose place a field of the given Config decides.
func (s *settings) overridden(given Config) (names []string) {
	add := func(overrides bool, properties ...string) {
		for _, name := range properties {
			if overrides && s.Properties[name] != "" {
				names = append(names, name)
			}
		}
	}
	add(given.Advertise != "", "advertised.listeners")
	add(len(given.Join) > 0, bootstrapKey, votersKey)
	add(given.Listen != "", "listeners")
	for _, name := range []string{"log.dir", "log.dirs"} {
		add(given.Data != "" && given.Data != s.Properties[name], name)
	}
	for _, name := range []string{"broker.id", "node.id"} {
		add(given.NodeID != nil && int64(*given.NodeID) != s.static().Int(name), name)
	}
	return names
}

func (s *settings) resolveDirs() error {
	if s.Data != "" {
		s.dirs = []string{s.Data}
		return nil
	}
	for _, name := range []string{"log.dirs", "log.dir"} {
		if s.Properties[name] != "" {
			return s.listDirs(name)
		}
	}
	s.dirs = []string{defaultData}
	return nil
}

// listDirs takes the directories that a property names.
func (s *settings) listDirs(name string) error {
	for _, dir := range s.static().List(name) {
		if dir = s.existingSpelling(path.Clean(dir)); slices.Contains(s.dirs, dir) {
			return s.refuse(name, "the list names %s twice", config.Mask(dir))
		}
		s.dirs = append(s.dirs, dir)
	}
	cordoned := s.static().List("cordoned.log.dirs")
	for _, dir := range cordoned {
		listed := slices.ContainsFunc(s.dirs, func(d string) bool { return absolute(d) == absolute(dir) })
		if !listed && (dir != "*" || len(cordoned) > 1) {
			return s.refuse("cordoned.log.dirs", "want either * or directories of %s", name)
		}
	}
	return nil
}

// existingSpelling returns dir in ISO-8859-1 if only that spelling holds a node's data. An earlier
// release named the directory with the undecoded bytes of an ISO-8859-1 file.
func (s *settings) existingSpelling(dir string) string {
	var latin1 []byte
	for _, r := range dir {
		if r > unicode.MaxLatin1 {
			return dir
		}
		latin1 = append(latin1, byte(r))
	}
	exists := func(name string) bool {
		_, err := s.FS.Stat(path.Join(name, checkpoint.MetaName))
		return err == nil
	}
	if string(latin1) != dir && !exists(dir) && exists(string(latin1)) {
		return string(latin1)
	}
	return dir
}

// resolveNodeID takes NodeID, else node.id, else broker.id. Beside node.id or ZooKeeper,
// broker.id=-1 is unset.
func (s *settings) resolveNodeID() error {
	v := s.static()
	var id int64
	switch {
	case s.NodeID != nil:
		if id = int64(*s.NodeID); id < 0 {
			return fmt.Errorf("node id %d: must be at least 0", id)
		}
	case v.IsSet("node.id"):
		if id = v.Int("node.id"); v.Int("broker.id") != -1 && v.Int("broker.id") != id {
			return s.refuse("broker.id", "differs from node.id=%d: remove broker.id, the older name", id)
		}
	case v.IsSet("broker.id") && !(s.usesZooKeeper() && v.Int("broker.id") == -1):
		if id = v.Int("broker.id"); id < 0 {
			return s.refuse("broker.id", "must be at least 0: remove it to have an id chosen")
		}
	default:
		return nil
	}
	s.nodeID = new(protocol.BrokerID(id))
	return nil
}

// resolveAddresses decides where the node listens, what it advertises, and which nodes it joins.
func (s *settings) resolveAddresses() error {
	quorum, err := parseQuorumSettings(s.Properties)
	if err != nil {
		return err
	}
	s.closed = !s.asksForNetwork()
	s.addresses, err = listener.Resolve(listener.Options{
		Properties: s.Properties, Listen: s.Listen, Advertise: s.Advertise,
		Quorum: slices.Concat(quorum.addresses, s.Join), Voter: quorum.addressOf(s.nodeID), Joins: len(s.Join) > 0,
		Broker: s.has(protocol.RoleBroker), Controller: s.has(protocol.RoleController),
	})
	if err != nil {
		return err
	}
	s.Listen, s.Advertise = s.addresses.Listeners[0].Listen, s.addresses.Listeners[0].Advertise
	s.kafkaQuorum = len(s.Join) == 0 && len(quorum.addresses) > 0 && s.addresses.HasControllerListener()
	if err := s.resolveQuorum(quorum); err != nil {
		return err
	}
	return s.checkJoin()
}

// checkJoin refuses addresses that cannot be dialed. It also refuses a bootstrap by fewer nodes than
// Join names, because two halves could then bootstrap one cluster each.
func (s *settings) checkJoin() error {
	for _, a := range s.Join {
		if !dialable(a) {
			return fmt.Errorf("--join %s: want HOST:PORT", a)
		}
	}
	if e := s.BootstrapExpect; e != 0 && e != len(s.Join) {
		return fmt.Errorf("--bootstrap-expect %d must equal the number of addresses in --join, which is %d; "+
			"include this node's own address", e, len(s.Join))
	}
	return nil
}

// dialable tells whether an address has a host and a port other than 0.
func dialable(address string) bool {
	host, port, err := membership.SplitAddress(address)
	return err == nil && host != "" && port != 0
}

// setFromField makes a field of Config a property, so that it is checked and described like one.
func (s *settings) setFromField(name, value string) {
	if value == "" {
		return
	}
	properties := map[string]string{}
	maps.Copy(properties, s.Properties)
	properties[name] = value
	s.Properties = properties
}

// isStoragePluginSetting reports whether a property is for the plugins of Kafka's tiered storage.
func isStoragePluginSetting(name string) bool {
	prefixes := []string{"remote.log.storage.manager.", "remote.log.metadata.manager.", "rsm.config.", "rlmm.config."}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// storagePluginCause says where records go instead of a plugin's store.
func (s *settings) storagePluginCause() string {
	const cause = "ottla loads no storage plugin, and keeps tiered topics in "
	if s.static().String(storage.URLKey) != "" {
		return cause + "the store that ottla.storage.url names"
	}
	return cause + "the directory " + storage.DefaultDirectory + " of the first log directory, on the local disk; " +
		"for a bucket, set ottla.storage.url=s3://BUCKET/PREFIX"
}
