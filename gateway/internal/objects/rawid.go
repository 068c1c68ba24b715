package objects

import (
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
	id       string
	jobInput bool // it must be a file that was parsed, whichever form its ID had
}

// openAIID matches the IDs that OpenAI gives to responses and items. Callers may invent other IDs
// for their items, but a response would repeat one of these in encrypted form.
var openAIID = regexp.MustCompile(`^[a-z]+_[0-9a-f]{48,}$`)

// claimRawIDs collects the raw IDs in a string of the request.
func (s *Scope) claimRawIDs(parent, f field, text string) {
	if f == fieldID && parent.namesObject() {
		f = parent
	}
	isItem := f == fieldItemID || f == fieldID && (parent.isInput() || parent == fieldObject)
	switch host := s.foreignHost(text); {
	case f == fieldName: // no request selects an object by this field
	case host != "" && !strings.EqualFold(host, s.caller.Host): // the provider downloads it
	case f.isResource(),
		f.namesObject() && (strings.Contains(text, "://") || strings.HasPrefix(text, "data:")):
		replaceWords(text, func(before, word string) string {
			// A word with a dot is the name of a file on some web server.
			if before != "" && !strings.Contains(word, ".") && beforeID.MatchString(before) {
				s.claim(word, false)
			}
			return ""
		})
	case isKeyword(text):
	case f == fieldReference, f == fieldBatchOutput:
		s.claim(strings.TrimPrefix(text, "files/"), false)
	case f.namesObject(), isItem && (parent == fieldThread || openAIID.MatchString(text)):
		s.claim(text, false)
	}
}

// claim queues a raw ID for checkClaims, and ignores an encrypted one.
func (s *Scope) claim(id string, jobInput bool) {
	if id == "" || isEncrypted(id) {
		return
	}
	if _, known := s.presented[id]; !known {
		s.presentAs(id, id) // unless the index has it
	}
	s.claims = append(s.claims, claim{id, jobInput})
	if len(s.claims) >= maxClaims {
		s.checkClaims()
	}
}

// checkClaims denies the request unless all of its claims hold.
func (s *Scope) checkClaims() {
	claims := s.claims
	s.claims = nil
	if len(claims) == 0 || s.denial != nil {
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
	case c.jobInput && owned && e.Home&flagParsed != 0:
	case unowned && s.isLegacy() && (!c.jobInput || callerID == c.id):
	case c.jobInput:
		s.deny(dialect.Malformed, "the gateway has not parsed the input file %.200q: upload it again "+
			"through the gateway in one request, with POST /files and the purpose batch at OpenAI. "+
			"Google's SDKs send only files of up to 8 MiB in one request, so split a larger file",
			callerID)
	case owned:
		s.use(o, c.id, false)
	default:
		s.denyID(c.id)
	}
}
