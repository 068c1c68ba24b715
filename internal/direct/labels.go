package direct

import (
	"encoding/binary"

	"github.com/leased-io/leased/budget"
)

// EncodeLabels returns the Part.Key that stands for labels, which are sorted by name: a NUL byte,
// and then each name and value behind its length. No valid key begins with a NUL byte.
func EncodeLabels(labels budget.Labels) string {
	encoded := make([]byte, 1, 128)
	for _, l := range labels {
		encoded = append(binary.AppendUvarint(encoded, uint64(len(l.Name))), l.Name...)
		encoded = append(binary.AppendUvarint(encoded, uint64(len(l.Value))), l.Value...)
	}
	return string(encoded)
}

// HasLabels reports whether a Part.Key stands for labels.
func HasLabels(key string) bool { return key != "" && key[0] == 0 }

// AppendLabels appends the labels of a key for which HasLabels is true. They are substrings of the
// key, and are not validated. It reports false if the key is not a result of EncodeLabels.
func AppendLabels(labels budget.Labels, key string) (budget.Labels, bool) {
	in := decoder[string]{rest: key[1:]}
	for in.rest != "" {
		labels = append(labels, budget.Label{Name: in.text(anyUint), Value: in.text(anyUint)})
	}
	return labels, !in.failed
}
