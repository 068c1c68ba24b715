package objects

import (
	"regexp"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/internal/jsonscan"
)

// encrypter gives each object in a response the ID that it got when it was created:
//   - an object that the request names or creates has the form that the Scope has fixed;
//   - a part, such as an item or a tool's output, has the owner and the home of its parent;
//   - any other object of the team has the form in its index entry;
//   - the rest have the provider's ID.
type encrypter struct {
	*Scope
	walker
	parent object

	rewriter *jsonscan.Rewriter
	sites    []site // of the current chunk
	last     site   // every delta of a stream repeats its item's ID

	entries map[string]access.ObjectOwner // looked up for the current chunk
	missing []string                      // the IDs whose entries the current chunk needs
	failed  bool                          // the cluster has not responded
}

// site is a string of an ID field, with its escaped text.
type site struct {
	value         jsonscan.Value
	parent, field field
	from, to      string
}

func (s *Scope) encrypter(parent object) *encrypter {
	return &encrypter{Scope: s, parent: parent, walker: walker{stateless: s.route.stateless,
		operation: s.route.resourceNames && s.route.returns != returnsContent}}
}

// newRewriter starts a body of JSON, JSON Lines or server-sent events.
func (e *encrypter) newRewriter() *jsonscan.Rewriter {
	e.rewriter = &jsonscan.Rewriter{AfterChunk: e.rewriteSites}
	e.rewriter.Handler, e.rewriter.Framed = e, true
	return e.rewriter
}

// all rewrites a complete text.
func (e *encrypter) all(text []byte) []byte {
	defer func() { e.rewriter = nil }() // an idle WebSocket keeps no large buffer
	return e.newRewriter().Rewrite(text, true)
}

// Value implements jsonscan.Handler.
func (e *encrypter) Value(path []byte, v jsonscan.Value) {
	if v.Kind != '"' || v.End-v.Start > maxString {
		return
	}
	if parent, f := e.idField(path, v); f != fieldOther {
		raw := e.rewriter.Raw(v)
		e.sites = append(e.sites, site{v, parent.field, f, string(raw[1 : len(raw)-1]), ""})
	}
}

// rewriteSites replaces the IDs of a chunk. If they need entries of the index, it looks up all of
// them at once, and tries again. After a failure it uses only the cache, so that an outage delays a
// response once.
func (e *encrypter) rewriteSites() {
	e.encryptSites()
	if len(e.missing) > 0 {
		limit := indexWait
		if e.failed {
			limit = 0
		}
		entries, err := e.lookUp(limit, e.missing...)
		e.entries, e.failed, e.last = entries, e.failed || err != nil, site{}
		e.encryptSites()
	}
	for _, s := range e.sites {
		e.rewriter.Replace(s.value, s.to)
	}
	e.sites, e.entries, e.missing = e.sites[:0], nil, nil
}

func (e *encrypter) encryptSites() {
	for i, s := range e.sites {
		if s.from != e.last.from || s.field != e.last.field || s.parent != e.last.parent {
			s.to = e.replace(s.parent, s.field, s.from)
			e.last = s
		}
		e.sites[i].to = e.last.to
	}
}

var batchFilename = regexp.MustCompile(`^(batch_\w+)(_(?:output|error)\.jsonl)$`)

// replace must encrypt no ID that a caller can write into a response, because that would give it
// access to any object whose raw ID it knows.
func (e *encrypter) replace(parent, f field, text string) string {
	switch {
	case f == fieldMessage, f == fieldIDOrKeyword,
		f == fieldName && (!e.route.resourceNames || parent == fieldOther || parent.isInput()),
		f.isResource() && !e.route.resourceNames && !strings.Contains(text, ":"):
		return replaceWords(text, e.asPresented)
	case f == fieldFilename:
		if m := batchFilename.FindStringSubmatch(text); m != nil {
			return e.reference(m[1]) + m[2]
		}
		return text
	case f == fieldID && !e.isStored(parent), f.namesObject() && isKeyword(text):
		return text
	case f == fieldResourceRef, e.foreignHost(text) != "":
		return e.resource(text, e.reference)
	case f.isResource(), strings.Contains(text, "/"):
		if name := e.resource(text, e.part); name != text || f != fieldID {
			return name
		}
	}
	n := idLen(text)
	return e.id(parent, f, text[:n]) + text[n:]
}

// isStored reports whether the JSON object in a field is stored at the provider. Tool calls, for
// example, have IDs too.
func (e *encrypter) isStored(f field) bool {
	return f.namesObject() || f == fieldObject || f == fieldRoot && e.route.returns == returnsObject ||
		e.route.hasThread && (f == fieldRoot || f == fieldMessage)
}

func (e *encrypter) id(parent, f field, id string) string {
	if f == fieldID {
		f = parent
	}
	if (f == fieldRoot || f == fieldObject) && id != "" && e.onRootID != nil {
		e.onRootID(id)
		e.onRootID = nil
	}
	isItem := f == fieldRoot || f == fieldObject || f == fieldItemID
	toolOutput := e.route.toolFiles && parent != fieldCitation && strings.HasPrefix(id, "file") ||
		strings.HasPrefix(id, "cfile")
	if f == fieldReference && !toolOutput || isItem && e.route.storeFiles {
		return e.reference(id)
	}
	o := e.parent
	o.id, o.batchOutput = id, f == fieldBatchOutput
	return e.encrypt(o)
}

func (e *encrypter) part(id string) string { return e.id(fieldOther, fieldPart, id) }

func (e *encrypter) reference(id string) string {
	if callerID, fixed := e.presented[id]; fixed || id == "" {
		return callerID
	}
	entry, known := e.entries[id]
	if !known {
		e.missing = append(e.missing, id)
	}
	if o, owned := e.owned(id, entry); owned || entry.Owner == deletedOwner {
		return e.encrypt(o)
	}
	return id // an encrypted ID would give the caller access to another team's object
}

// resource replaces the IDs in a resource name, URL or ARN.
func (e *encrypter) resource(name string, replace func(id string) string) string {
	if !strings.Contains(name, "/") {
		return e.asPresented("", name)
	}
	return replaceWords(name, func(before, word string) string {
		if !beforeID.MatchString(before) {
			return e.asPresented(before, word)
		}
		return replace(word)
	})
}
