package config

// Described lists the configs of a scope that DescribeConfigs shows. As in Kafka, an internal config
// is shown only if a layer sets it. The same holds for the group configs that Kafka lacks.
func (v Values) Described(scope Scope) []*Definition {
	out := make([]*Definition, 0, len(All(scope)))
	for _, d := range All(scope) {
		if d.Internal || scope == Group && groupRowOf(d.Name).extension {
			_, stored := v.Override[d.Name]
			if _, source := v.Value(d); source == Default && !stored {
				continue
			}
		}
		out = append(out, d)
	}
	return out
}
