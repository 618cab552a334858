package jsonschema

// node is a compiled schema or subschema, in the same terms for every draft. An absent keyword is nil.
type node struct {
	source   *value
	resource *resource

	types    []jsonType
	enum     valueSet
	constant *value

	ref        *node
	dynamicRef *dynamicRef
	logic      *logicRules

	strings *stringRules
	numbers *numberRules
	arrays  *arrayRules
	objects *objectRules
}

func (n *node) isFalse() bool { return n != nil && n.source.is(booleanType) && !n.source.isTrue() }

func (n *node) checksOnlyType() bool {
	return n.enum == nil && n.constant == nil && n.ref == nil && n.dynamicRef == nil && n.logic == nil &&
		n.strings == nil && n.numbers == nil && n.arrays == nil && n.objects == nil
}

// dynamicRef is a $dynamicRef or a $recursiveRef. The outermost resource with the anchor overrides the target.
type dynamicRef struct {
	target *node
	anchor string // empty if the target is final
}

type logicRules struct {
	allOf, anyOf, oneOf        []*node
	not                        *node
	condition, then, otherwise *node
}

// interval is a pair of keywords such as minLength and maxLength.
type interval struct{ min, max *bound }

// bound is a keyword whose value is a number.
type bound struct {
	decimal
	source *value
}

type stringRules struct {
	length  interval
	pattern *pattern
}

type numberRules struct {
	inclusive, exclusive interval
	multipleOf           *bound
	// Draft 4 makes minimum and maximum exclusive with a boolean.
	excludeMinimum, excludeMaximum bool
}

type arrayRules struct {
	count       interval
	unique      bool
	every       *node
	tuple       []*node
	additional  *node // for the items after the tuple, and without effect if that is nil
	unevaluated *node
	contains    *node
	matches     interval // of contains
}

type objectRules struct {
	count            interval
	required         valueSet
	properties       map[string]*node
	patterns         []patternProperty
	additional       *node
	unevaluated      *node
	names            *node
	dependentNames   map[string]valueSet
	dependentSchemas map[string]*node
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}
