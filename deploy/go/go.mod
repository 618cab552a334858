module ottlatest

// The version is old and there is no dependency, so that this module raises nothing in a user's go.mod.
// 1.21 is the oldest for which `go vet` also checks the use of the standard library.
go 1.21
