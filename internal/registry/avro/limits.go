package avro

import "ottla/internal/registry/schema"

const (
	maxNameBytes  = 1000
	maxDigits     = 1000
	maxJSONValues = 1 << 21
	maxJSONDepth  = 5 * schema.MaxDepth // a record in a union takes four levels of a schema's text

	// A payload holds at most baseValues + valuesPerByte × its length values.
	baseValues    = 1024
	valuesPerByte = 16

	maxSteps       = 1 << 24 // a step is at most some tens of nanoseconds
	lookupSteps    = 4
	allocatorSteps = 32 // for work that allocates, such as making an error
)

const (
	errTooDeep      = limitError("nested more than 100 deep")
	errTooManySteps = limitError("too complex to finish in the allowed number of steps")
	errTooLarge     = limitError("the record is larger than 16 MiB")
)

type limitError string

func (e limitError) Error() string { return schema.ErrLimit.Error() + ": " + string(e) }

func (e limitError) Unwrap() error { return schema.ErrLimit }

// budget is the number of steps that an operation has left.
type budget int

// spend takes steps from the budget, and reports whether it had them.
func (b *budget) spend(steps int) bool {
	*b -= budget(steps)
	return *b >= 0
}
