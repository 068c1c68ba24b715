package objects

import (
	"context"
	"net/http"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/httpbody"
)

// maxEntry bounds a response that is searched for the IDs of new objects, in bytes.
const maxEntry = 1 << 20

// These flags share an index entry's Home with the deployment. Clusters store them: never change
// them. Gateways of 0.4.0 ignore them.
const (
	flagPlain       = 1 << 31 // callers know the provider's ID; only 0.5.0 has written it
	flagBatchOutput = 1 << 30
	flagParsed      = 1 << 29 // the gateway has checked every ID in the file
)

// deletedOwner marks the tombstone of a deleted object whose ID is encrypted. Batch jobs, citations
// and vector stores may still name it. All teams share this owner, so that the index evicts
// tombstones early. An object with a tombstone has no owner.
const deletedOwner = 1

// objectOf returns the object that an index entry describes.
func objectOf(id string, e access.ObjectOwner) object {
	return object{id: id, home: Home(e.Home & (1<<homeBits - 1)),
		plain: e.Home&flagPlain != 0, batchOutput: e.Home&flagBatchOutput != 0}
}

// entryOf returns the index entry of an object. The index evicts by owner, so the frequent kinds
// have an owner of their own, in the lowest bit: a flood of them does not displace a team's files.
func (s *Scope) entryOf(o object, frequent bool) access.ObjectOwner {
	e := access.ObjectOwner{Object: indexHash(o.id), Owner: s.owner(o.owner).hash(),
		Home: uint32(o.home)}
	if frequent {
		e.Owner |= 1
	}
	if o.batchOutput {
		e.Home |= flagBatchOutput
	}
	if s.parsedInput {
		e.Home |= flagParsed
	}
	return e
}

// Record updates the index from a response that creates or deletes an object, before its IDs are
// encrypted. It waits up to indexWait, so that the caller's next list has the object. It does not
// wait for a stream or a chat completion.
func (x *Index) Record(ctx context.Context, s *Scope, resp *http.Response, home Home) {
	if len(s.secrets) == 0 || resp.StatusCode/100 != 2 {
		return
	}
	peek := func() entry { return parseEntry(httpbody.Peek(&resp.Body, maxEntry)) }
	isStream := strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream")
	o, effect := object{home: home}, s.route.effect
	var ids []string
	var changes []access.ObjectOwner
	switch {
	case effect == storesCompletion, effect == startsBackground && isStream:
		s.onRootID = func(id string) {
			o.id = id
			x.enqueue(s.entryOf(o, true))
		}
	case effect == creates, effect == startsBackground:
		e := peek()
		ids = e.createdIDs()
	case effect == revealsOutput && s.ownsPath:
		e := peek()
		o, ids = s.parent(home), []string{e.OutputFileID, e.ErrorFileID}
		o.batchOutput = true
	case effect == deletes:
		e := s.entryOf(s.path, false)
		e.Owner = deletedOwner
		if s.path.plain {
			e.Owner = 0 // which removes the entry
		}
		changes = append(changes, e)
	}
	for _, id := range ids {
		if o.id = id; id != "" {
			s.present(o)
			changes = append(changes, s.entryOf(o, effect == startsBackground))
		}
	}
	for _, change := range changes {
		x.remember(change)
	}
	if len(changes) > 0 && x.send(ctx, indexWait, changes) != nil {
		x.enqueue(changes...)
	}
}
