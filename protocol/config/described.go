package config

// Described lists the configs of a scope that DescribeConfigs shows.
func (v Values) Described(scope Scope) []*Definition {
	out := make([]*Definition, 0, len(All(scope)))
	for _, d := range All(scope) {
		if v.Describes(d) {
			out = append(out, d)
		}
	}
	return out
}

// Describes reports whether DescribeConfigs shows a config. As in Kafka, an internal config is shown only
// if a layer sets it. The same holds for the group configs that Kafka lacks.
func (v Values) Describes(d *Definition) bool {
	if !d.Internal && (d.Scope != Group || !groupRowOf(d.Name).extension) {
		return true
	}
	_, stored := v.Override[d.Name]
	_, source := v.Value(d)
	return stored || source != Default
}
