package objects

import (
	"bytes"

	"github.com/leased-io/leased/internal/jsonscan"
)

// walker follows a scanner through JSON, and finds the strings that may have IDs. Requests and
// responses share it: a response must encrypt no ID that a request passes unchecked.
type walker struct {
	stateless bool // see Route
	// operation means that the outermost metadata is Google's. All other metadata is user data.
	operation bool
	levels    []level
}

// level is an open object or array.
type level struct {
	field              field
	array              bool
	userData, metadata bool   // it is, or is within, such a field
	id                 string // of a request's object
	hasContent         bool   // it has a member that a reference to an item lacks
}

// memberName returns the last segment of a path.
func memberName(path []byte) []byte { return path[bytes.LastIndexByte(path, '/')+1:] }

// locate returns the field of the value at a path, and the object or array that contains it.
func (w *walker) locate(path []byte) (parent *level, f field) {
	if len(path) == 0 {
		w.levels = append(w.levels[:0], level{}) // which stands for the parent of the root
		return &w.levels[0], fieldRoot
	}
	parent = &w.levels[len(w.levels)-1]
	if parent.array {
		return parent, parent.field
	}
	name := memberName(path)
	switch string(name) {
	case "id", "type", "status", "summary":
	default:
		parent.hasContent = true
	}
	return parent, fieldIn(parent.field, name, w.stateless)
}

// Open implements jsonscan.Handler.
func (w *walker) Open(path []byte, kind byte, _ int64) {
	parent, f := w.locate(path)
	if kind == '[' && f == fieldVariables { // only an object has the caller's names
		f = fieldOther
	}
	isNested := len(w.levels) > 2 // it is below the members of the root
	toolInput := f.isInput() && kind == '{' && !parent.array && isNested
	userMetadata := f == fieldMetadata && (!w.operation || isNested)
	w.levels = append(w.levels, level{field: f, array: kind == '[',
		userData: parent.userData || f == fieldUserData || toolInput || userMetadata,
		metadata: parent.metadata || f == fieldMetadata})
}

// Close implements jsonscan.Handler.
func (w *walker) Close([]byte) { w.levels = w.levels[:len(w.levels)-1] }

// idField is locate for a value. The field is fieldOther unless the value may have IDs.
func (w *walker) idField(path []byte, v jsonscan.Value) (parent *level, f field) {
	parent, f = w.locate(path)
	if v.Kind != '"' || v.End-v.Start > jsonscan.MaxRaw || f < fieldID || parent.userData ||
		parent.metadata && !f.isResource() && f != fieldBatchOutput {
		return parent, fieldOther
	}
	return parent, f
}
