package budget

import "slices"

// MaxOwnerLen bounds each string of an Owner, in bytes.
const MaxOwnerLen = 256

// Owner records that agents have a budget in their configuration files. It has no effect on
// decisions, and is not part of a budget file. A budget that is put with the zero Owner keeps the
// one that it has. ADR 0044 explains the design.
type Owner struct {
	// Source is the file or directory that defines the budget. It is empty once that has dropped it.
	Source string `json:"source,omitempty" cbor:"1,keyasint,omitempty"`
	// Fleet identifies the agents, across all versions of their files.
	Fleet string `json:"fleet,omitempty" cbor:"2,keyasint,omitempty"`
	// Digest identifies the definition that an agent has written last. An edit without an Owner clears
	// it.
	Digest string `json:"digest,omitempty" cbor:"3,keyasint,omitempty"`
	// Created says that the agents have created the budget, and so may delete it.
	Created bool `json:"created,omitempty" cbor:"4,keyasint,omitempty"`
}

// IsZero reports whether no field is set.
func (o Owner) IsZero() bool { return o == Owner{} }

func (o Owner) problems() []*FieldError {
	return slices.Concat(textProblems("owner.source", o.Source, MaxOwnerLen),
		textProblems("owner.fleet", o.Fleet, MaxOwnerLen),
		textProblems("owner.digest", o.Digest, MaxOwnerLen))
}
