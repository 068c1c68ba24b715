package objects

import (
	"regexp"
	"strings"

	"github.com/leased-io/leased/budget/access"
)

// encrypter gives each object in a response the ID that it got when it was created:
//   - an object that the request names or creates has the form that the Scope has fixed;
//   - a part, such as an item or a tool's output, has the form and the home of its parent;
//   - any other object of the team has the form in its index entry;
//   - the rest have the provider's ID.
type encrypter struct {
	*Scope
	parent object

	entries map[string]access.ObjectOwner // looked up for the current chunk
	missing []string                      // the keys that the current chunk still needs
	failed  bool                          // the cluster has not responded
}

func (s *Scope) encrypter(parent object) *rewriter {
	e := &encrypter{Scope: s, parent: parent}
	return &rewriter{replace: e.replace, resolve: e.resolve, stateless: s.route.stateless,
		operation: s.route.resourceNames && s.route.returns != returnsContent}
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
		e.hasThread && (f == fieldRoot || f == fieldMessage)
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
	if o.plain && !o.unowned && !isItem && f != fieldContext && id != "" {
		if _, fixed := e.presentedAs(id); !fixed { // only an entry can prove the owner of a raw ID
			e.present(o)
			e.record(e.entryOf(o, !o.batchOutput))
		}
	}
	return e.encrypt(o)
}

func (e *encrypter) part(id string) string { return e.id(fieldOther, fieldPart, id) }

func (e *encrypter) reference(id string) string {
	if callerID, fixed := e.presentedAs(id); fixed || id == "" {
		return callerID
	}
	entry := e.entry(id)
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

// entry returns an entry of the index if it has been looked up, and otherwise requests it.
func (e *encrypter) entry(key string) access.ObjectOwner {
	entry, known := e.entries[key]
	if !known && e.entries == nil {
		e.missing = append(e.missing, key)
	}
	return entry
}

// resolve implements rewriter.resolve. After a failure it uses only the cache, so that an outage
// delays a response once.
func (e *encrypter) resolve() bool {
	if e.entries = nil; len(e.missing) == 0 {
		return false
	}
	limit := indexWait
	if e.failed {
		limit = 0
	}
	var err error
	e.entries, err = e.lookUp(limit, e.missing...)
	e.missing, e.failed = nil, e.failed || err != nil
	return true
}
