package api

import "strings"

// A context is a namespace of subjects and ids. The subject orders in the context .eu is ":.eu:orders".
const (
	DefaultContext = "."
	// GlobalContext has no subjects. Its settings hold in every context that has none.
	GlobalContext = ".__GLOBAL"
	// AnyContext is for the parameter subjectPrefix.
	AnyContext = "*"
)

// SplitSubject returns the context of a subject, and its name there. An empty name means the context itself.
func SplitSubject(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") && !strings.HasPrefix(subject, ":*:") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// JoinSubject undoes SplitSubject. It leaves out the default context, unless the name would then pass for
// that of another.
func JoinSubject(context, name string) string {
	if _, plain := SplitSubject(name); context == DefaultContext && plain == name {
		return name
	}
	return ":" + context + ":" + name
}

// ContextOf returns the context of a subject.
func ContextOf(subject string) string {
	context, _ := SplitSubject(subject)
	return context
}

// InContextOf returns subject in the context of parent, unless it names a context itself.
func InContextOf(parent, subject string) string {
	context, name := SplitSubject(subject)
	if name == subject {
		context = ContextOf(parent)
	}
	return JoinSubject(context, name)
}
