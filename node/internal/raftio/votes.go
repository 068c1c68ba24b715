package raftio

import "github.com/hashicorp/raft"

// The keys under which hashicorp/raft stores its last vote.
const (
	voteTermKey      = "LastVoteTerm"
	voteCandidateKey = "LastVoteCand"
)

// orderedVotes stores a vote's candidate before its term. hashicorp/raft writes the term first
// (issue 661). A crash between the two writes then pairs the new term with the candidate of an
// earlier vote. Raft takes that candidate's request for a duplicate and grants it without comparing
// logs, so a leader that lacks committed entries can be elected.
//
// In this order a crash pairs the new candidate with an earlier term. That is harmless: raft has
// stored the new term as its current one already, and rejects requests of earlier terms.
//
// Writes must not be concurrent; Durable serializes them.
type orderedVotes struct {
	raft.StableStore
	term uint64 // of the vote that is being stored
}

// SetUint64 stores a number. The term of a vote is held back until its candidate is stored.
func (v *orderedVotes) SetUint64(key []byte, value uint64) error {
	if string(key) == voteTermKey {
		v.term = value
		return nil
	}
	return v.StableStore.SetUint64(key, value)
}

// Set stores a value, and after a vote's candidate its term.
func (v *orderedVotes) Set(key, value []byte) error {
	err := v.StableStore.Set(key, value)
	if err != nil || string(key) != voteCandidateKey {
		return err
	}
	return v.StableStore.SetUint64([]byte(voteTermKey), v.term)
}
