package main

import (
	"ottla/internal/storage/diskless/shared"
	"ottla/log/batch"
)

// pointerLine says where the records of a pointer batch are in the object store.
type pointerLine struct {
	Object   string `json:"object"`
	Position int32  `json:"position"`
	Size     int32  `json:"size"`
}

func (l *batchLine) describePointer(b []byte) {
	p, err := batch.ParsePointer(b)
	if err != nil {
		l.Damage = err.Error()
		return
	}
	l.Pointer = &pointerLine{Object: shared.Key(p.Object), Position: p.Position, Size: p.Size}
}
