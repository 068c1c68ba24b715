package objects

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/access"
)

// A raw ID is a provider's own, unencrypted one. Callers get it from a webhook, or because it is
// the ID of an object that was created without encryption. It gives access only if the Index gives
// the object to the caller, or if the object has no owner and the caller is a legacy team.

// maxClaims bounds the claims of a request, or of a WebSocket event.
const maxClaims = 16 << 10

// claim is a provider's ID in a request that the Index must confirm.
type claim struct {
	id   string
	kind claimKind
}

// claimKind says what an ID names. With PlainIDs, the ID itself is the only proof for the kinds of
// which the Index does not have every object.
type claimKind uint8

const (
	indexedObject   claimKind = iota
	partlyIndexed             // such as a response, which has an entry if it runs in the background
	unindexedObject           // such as a conversation, whose turns should not wait for the cluster
	jobInput                  // a file that must have been parsed, whichever form its ID had
)

// keys says which members a JSON body may have, at any depth.
type keys struct {
	reference, container, thread bool
	id, input                    bool // an item of the input may be a reference
	store, background            bool // with the value true
}

func (k keys) mayNameObject() bool { return k.reference || k.thread || k.id && k.input }

// scanKeys finds the members that concern stored objects, without parsing the body.
func scanKeys(body []byte) (found keys) {
	for {
		n := bytes.IndexByte(body, ':')
		if n < 0 {
			return found
		}
		before := body[:n]
		for body = body[n+1:]; n > 0 && before[n-1] <= ' '; {
			n--
		}
		if n < 2 || before[n-1] != '"' || before[n-2] == '\\' {
			continue
		}
		value := bytes.TrimLeft(body, " \t\r\n")
		begins := func(text string) bool { return bytes.HasPrefix(value, []byte(text)) }
		name := unescape(before[bytes.LastIndexByte(before[:n-1], '"')+1 : n-1])
		switch string(name) {
		case "store":
			found.store = found.store || begins("true")
		case "background":
			found.background = found.background || begins("true")
		case "thread":
			found.thread = found.thread || begins("{")
		case "container":
			found.container, found.reference = true, true
		case "conversation", "video":
			found.reference = true
		case "id":
			found.id = true
		case "input":
			found.input = found.input || begins("[")
		default:
			if f := fieldOf(name); f.namesObject() || f.isResource() || f == fieldBatchOutput {
				// An object would be a property of a tool's schema.
				found.reference = found.reference || f != fieldName && (begins(`"`) || begins("["))
			}
		}
	}
}

// unescape returns the value of a JSON string's text, as the provider reads it.
func unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	var value string
	_ = json.Unmarshal([]byte(`"`+string(text)+`"`), &value) // an invalid string names nothing
	return []byte(value)
}

// noteRawIDs collects the raw IDs in a string of the request.
func (s *Scope) noteRawIDs(parent, f field, text string) {
	if f == fieldID && parent.namesObject() {
		f = parent
	}
	text = string(unescape([]byte(text)))
	switch {
	case f == fieldName: // no request selects an object by this field
	case f.isResource(), f.namesObject() && isURL(text):
		replaceWords(text, func(before, word string) string {
			// A word with a dot is the name of a file on some web server.
			if before != "" && !strings.Contains(word, ".") && beforeID.MatchString(before) {
				s.noteRawID(word, indexedObject)
			}
			return ""
		})
	case isKeyword(text):
	case f == fieldReference, f == fieldBatchOutput:
		s.noteRawID(strings.TrimPrefix(text, "files/"), indexedObject)
	case f == fieldPart:
		s.noteRawID(text, partlyIndexed)
	case f == fieldContext, f == fieldItemID && parent == fieldThread:
		s.noteRawID(text, unindexedObject)
	}
}

func isURL(text string) bool {
	return strings.Contains(text, "://") || strings.HasPrefix(text, "data:")
}

func (s *Scope) noteRawID(id string, kind claimKind) {
	if id == "" || isEncrypted(id) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.presented[id]; !known {
		s.presentLocked(id, id) // unless the index has it
	}
	if (kind != unindexedObject || !s.policy.PlainIDs) && len(s.claims) <= maxClaims {
		s.claims = append(s.claims, claim{id, kind})
	}
}

// checkClaims denies the request unless all of its claims hold.
func (s *Scope) checkClaims() {
	s.mu.Lock()
	claims, denied := s.claims, s.denial != nil
	s.claims = nil
	s.mu.Unlock()
	if len(claims) == 0 || denied {
		return
	}
	if len(claims) > maxClaims {
		s.deny(dialect.Malformed, "the request has too many unencrypted object IDs: the maximum is %d",
			maxClaims)
		return
	}
	var ids []string
	for i := 0; i < len(claims) && len(s.secrets) > 0; i++ {
		ids = append(ids, claims[i].id)
	}
	entries, err := s.lookUp(indexTimeout, ids...)
	if err != nil {
		s.deny(dialect.Unavailable, "the gateway cannot check the owner of object %.200q: %v",
			s.asPresented("", ids[0]), err)
		return
	}
	for _, c := range claims {
		s.checkClaim(c, entries[c.id])
	}
}

// checkClaim treats the raw ID of an owned object like its encrypted one: it selects the
// deployment, and appears in the response as the ID that the owner knows.
func (s *Scope) checkClaim(c claim, e access.ObjectOwner) {
	o, owned := s.owned(c.id, e)
	unowned, callerID := e.Owner <= deletedOwner, s.asPresented("", c.id)
	switch {
	case c.kind == jobInput && owned && e.Home&flagParsed != 0:
	case unowned && s.isLegacy() && (c.kind != jobInput || callerID == c.id):
	case c.kind == jobInput:
		s.deny(dialect.Malformed, "the gateway has not parsed the input file %.200q: upload it again "+
			"through the gateway, in one request and with the purpose batch", callerID)
	case owned:
		s.use(o, c.id, false)
	case !unowned || c.kind == indexedObject || !s.policy.PlainIDs:
		s.denyID(c.id)
	}
}
