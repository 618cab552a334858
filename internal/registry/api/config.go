package api

// Level is a compatibility level.
type Level string

// DefaultLevel holds where no level is set.
const DefaultLevel Level = "BACKWARD"

// Levels lists the compatibility levels.
var Levels = []Level{
	"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE",
}

// Config is the settings of a subject or a context, as GET /config returns them.
type Config struct {
	Level Level `json:"compatibilityLevel,omitempty"`
	Settings
}

// ConfigUpdate is the request and response of PUT /config. A field that is left out keeps its value.
type ConfigUpdate struct {
	Level Level `json:"compatibility,omitempty"`
	Settings
}

// Settings are the fields that Config and ConfigUpdate share.
type Settings struct {
	Alias               string    `json:"alias,omitempty"`
	Normalize           *bool     `json:"normalize,omitempty"`
	ValidateFields      *bool     `json:"validateFields,omitempty"`
	ValidateNewSchemas  *bool     `json:"validateNewSchemas,omitempty"`
	ValidateRules       *bool     `json:"validateRules,omitempty"`
	CompatibilityPolicy string    `json:"compatibilityPolicy,omitempty"`
	CompatibilityGroup  string    `json:"compatibilityGroup,omitempty"`
	DefaultMetadata     *Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata    *Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet      *RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet     *RuleSet  `json:"overrideRuleSet,omitempty"`
}

// Mode says which writes a subject or a context takes.
type Mode string

// The modes. ReadOnlyOverride of a context also holds for subjects that have a mode of their own.
const (
	ReadWrite        Mode = "READWRITE"
	ReadOnly         Mode = "READONLY"
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	Import           Mode = "IMPORT"
)

// ModeBody is the request and response of /mode.
type ModeBody struct {
	Mode Mode `json:"mode,omitempty"`
}
