package jsonschema

const addsKeyword = "has this constraint, and the writer's schema does not"

func (c *comparison) compareStrings(w, r *stringRules) (f findings) {
	f.addTightened(w.length, r.length, "MIN_LENGTH", "MAX_LENGTH")
	switch {
	case r.pattern == nil:
	case w.pattern == nil:
		f.add("pattern", "PATTERN_ADDED", addsKeyword)
	case c.spendOn(r.pattern.text) && w.pattern.text != r.pattern.text:
		f.add("pattern", "PATTERN_CHANGED", "has another pattern than the writer's schema")
	}
	return f
}

func (c *comparison) compareNumbers(w, r *numberRules) (f findings) {
	f.addTightened(w.inclusive, r.inclusive, "MINIMUM", "MAXIMUM")
	f.addTightened(w.exclusive, r.exclusive, "EXCLUSIVE_MINIMUM", "EXCLUSIVE_MAXIMUM")
	switch w, r := w.multipleOf, r.multipleOf; {
	case r == nil:
	case w == nil:
		f.add("multipleOf", "MULTIPLE_OF_ADDED", addsKeyword)
	case c.divides(r.decimal, w.decimal):
	case c.divides(w.decimal, r.decimal):
		f.addChanged(w, r, "MULTIPLE_OF_EXPANDED")
	default:
		f.addChanged(w, r, "MULTIPLE_OF_CHANGED")
	}
	return f
}

func (c *comparison) compareEnums(w, r valueSet) (f findings) {
	switch {
	case c.containsAll(r, w):
	case c.containsAll(w, r):
		f.add("enum", "ENUM_ARRAY_NARROWED", "lacks values of the writer's schema")
	default:
		f.add("enum", "ENUM_ARRAY_CHANGED", "replaces values of the writer's schema")
	}
	return f
}

// addTightened reports each end of the reader's interval that lies within the writer's.
func (f *findings) addTightened(w, r interval, minKind, maxKind string) {
	switch {
	case r.max == nil:
	case w.max == nil:
		f.add(r.max.source.name, maxKind+"_ADDED", addsKeyword)
	case r.max.compare(w.max.decimal) < 0:
		f.addChanged(w.max, r.max, maxKind+"_DECREASED")
	}
	switch {
	case r.min == nil:
	case w.min == nil:
		f.add(r.min.source.name, minKind+"_ADDED", addsKeyword)
	case r.min.compare(w.min.decimal) > 0:
		f.addChanged(w.min, r.min, minKind+"_INCREASED")
	}
}

func (f *findings) addChanged(w, r *bound, kind string) {
	f.add(r.source.name, kind, "has "+shorten(r.source.text)+" where the writer's schema has "+shorten(w.source.text))
}
