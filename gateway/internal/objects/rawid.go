package objects

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/llm/dialect"
)

// A raw ID is a provider's own, unencrypted one. Callers get it from a webhook, or because it is
// the ID of an object that was created without encryption. It gives access only if the Index gives
// the object to the caller, or if the object has no owner and the caller is a legacy team.

// maxClaims is how many claims wait for one lookup in the Index.
const maxClaims = 1 << 10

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
	name                         bool // with a value that is not empty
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
		case "name":
			found.name = found.name || !begins("null") && !begins(`""`)
		case "id":
			found.id = true
		case "input":
			found.input = found.input || begins("[")
		default:
			if f := fieldOf(name); f.namesObject() || f.isResource() || f == fieldBatchOutput ||
				f == fieldItemID {
				// An object would be a property of a tool's schema.
				found.reference = found.reference || begins(`"`) || begins("[")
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

// openAIID matches the IDs that OpenAI gives to responses and items. Callers may invent other IDs
// for their items, but a response would repeat one of these in encrypted form.
var openAIID = regexp.MustCompile(`^[a-z]+_[0-9a-f]{48,}$`)

// noteRawIDs collects the raw IDs in a string of the request.
func (s *Scope) noteRawIDs(parent, f field, text string) {
	if f == fieldID && parent.namesObject() {
		f = parent
	}
	text = string(unescape([]byte(text)))
	isItem := f == fieldItemID || f == fieldID && (parent.isInput() || parent == fieldObject)
	switch host := s.foreignHost(text); {
	case f == fieldName: // no request selects an object by this field
	case host != "" && !strings.EqualFold(host, s.caller.Host): // the provider downloads it
	case f.isResource(),
		f.namesObject() && (strings.Contains(text, "://") || strings.HasPrefix(text, "data:")):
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
	case f == fieldContext, isItem && (parent == fieldThread || openAIID.MatchString(text)):
		s.noteRawID(text, unindexedObject)
	}
}

func (s *Scope) noteRawID(id string, kind claimKind) {
	if id == "" || isEncrypted(id) {
		return
	}
	s.mu.Lock()
	if _, known := s.presented[id]; !known {
		s.presentLocked(id, id) // unless the index has it
	}
	if kind != unindexedObject || !s.policy.PlainIDs {
		s.claims = append(s.claims, claim{id, kind})
	}
	isFull := len(s.claims) >= maxClaims
	s.mu.Unlock()
	if isFull {
		s.checkClaims()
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
			"through the gateway in one request, with POST /files and the purpose batch at OpenAI. "+
			"Google's SDKs send only files of up to 8 MiB in one request, so split a larger file",
			callerID)
	case owned:
		s.use(o, c.id, false)
	case !unowned || c.kind == indexedObject || !s.policy.PlainIDs:
		s.denyID(c.id)
	}
}
