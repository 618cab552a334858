package avro

import "encoding/binary"

// typeNames returns the name of the root, or those of its branches if it is a union.
func typeNames(root *node) (names []string) {
	if root.kind != kindUnion {
		return []string{root.branchName().String()}
	}
	for _, branch := range root.branches {
		names = append(names, branch.branchName().String())
	}
	return names
}

func (s *parsed) TypeName(payload []byte, _ []int) string {
	if s.root.kind != kindUnion {
		return s.typeNames[0]
	}
	branch, _ := binary.Varint(payload)
	if branch < 0 || branch >= int64(len(s.typeNames)) {
		return ""
	}
	return s.typeNames[branch]
}
