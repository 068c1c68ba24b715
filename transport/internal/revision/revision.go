// Package revision keeps a client from losing stored fields that were added after its release. It
// works on protobuf descriptors, so a new field only needs its name in the table in fields.go.
// ADR 0041 explains the design.
//
// The functions recurse as deep as the messages of leased.v1 nest, none of which contains itself.
package revision

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Revision is a version of the API. A client of a revision knows the fields that this revision and
// the earlier ones added.
type Revision int

// LossError names a field that a client would lose.
type LossError struct {
	Path  string   // such as `budgets["llm"].plans`
	Needs Revision // the first revision that keeps the field
}

func (e *LossError) Error() string {
	return fmt.Sprintf("it would lose %s, which needs API revision %d", e.Path, e.Needs)
}

// Knows reports whether r has every field that a message of m's type can contain.
func (r Revision) Knows(m proto.Message) bool { return r.knows(m.ProtoReflect().Descriptor()) }

func (r Revision) knows(m protoreflect.MessageDescriptor) bool {
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		if addedIn(field) > r || field.Message() != nil && !r.knows(field.Message()) {
			return false
		}
	}
	return true
}

// CheckExport returns a *LossError if a client of revision r would save m without one of the fields
// that are set in it. Path names m in the error, and may be empty.
func (r Revision) CheckExport(path string, m proto.Message) error {
	return r.checkMessage(path, m.ProtoReflect(), exportedIn)
}

// Preserve copies into next, by which a client of revision r replaces stored, the fields of stored
// that the client does not know. It reports whether there were any. A client that sets a field of a
// later revision is taken to know that revision.
//
// Elements of a list are paired by their field "name", and one that next lacks was removed on
// purpose. If an unknown field is in any other part of stored that has no counterpart in next, the
// error is a *LossError, and next must be discarded.
func (r Revision) Preserve(next, stored proto.Message) (changed bool, err error) {
	for r < Latest && r.checkMessage("", next.ProtoReflect(), addedIn) != nil {
		r++
	}
	p := preserver{client: r}
	err = p.message("", next.ProtoReflect(), stored.ProtoReflect())
	return p.changed, err
}

// sinceFunc returns the first revision that keeps a field.
type sinceFunc func(protoreflect.FieldDescriptor) Revision

// checkMessage returns a *LossError for the first field that is set in m and is later than r.
func (r Revision) checkMessage(path string, m protoreflect.Message, since sinceFunc) error {
	since = since.within(m)
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if field := fields.Get(i); m.Has(field) {
			if err := r.checkField(path, field, m.Get(field), since); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r Revision) checkField(
	parent string, field protoreflect.FieldDescriptor, v protoreflect.Value, since sinceFunc,
) (err error) {
	switch needs := since(field); {
	case needs > r:
		return &LossError{Path: fieldPath(parent, field), Needs: needs}
	case needs == optional, field.Message() == nil, field.IsMap() && field.MapValue().Message() == nil:
	case field.IsMap():
		v.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			path := fieldPath(parent, field) + "[" + key.String() + "]"
			err = r.checkMessage(path, value.Message(), since)
			return err == nil
		})
	case field.IsList():
		for i := 0; i < v.List().Len() && err == nil; i++ {
			element := v.List().Get(i).Message()
			err = r.checkMessage(elementPath(parent, field, i, element), element, since)
		}
	default:
		err = r.checkMessage(fieldPath(parent, field), v.Message(), since)
	}
	return err
}

// within returns the sinceFunc for the fields of m, which makes first_hit optional if m is an
// inline budget or its status. Agents set that field, so it must not make older clients' edits and
// backups fail. The state machine keeps it in an edit, and agents set it again after a restore.
func (since sinceFunc) within(m protoreflect.Message) sinceFunc {
	if m.Descriptor().FullName() == "leased.v1.GetBudgetResponse" {
		m = m.Get(m.Descriptor().Fields().ByName("budget")).Message()
	}
	if m.Descriptor().FullName() != "leased.v1.Budget" ||
		!strings.HasSuffix(m.Get(m.Descriptor().Fields().ByName("name")).String(), ":inline") {
		return since
	}
	return func(field protoreflect.FieldDescriptor) Revision {
		if field.FullName() == "leased.v1.Limit.first_hit" {
			return optional
		}
		return since(field)
	}
}

// preserver is the state of one Preserve call.
type preserver struct {
	client  Revision
	changed bool
}

func (p *preserver) message(path string, next, stored protoreflect.Message) (err error) {
	fields := stored.Descriptor().Fields()
	for i := 0; i < fields.Len() && err == nil; i++ {
		field := fields.Get(i)
		switch v := stored.Get(field); {
		case !stored.Has(field):
		case addedIn(field) > p.client:
			next.Set(field, v)
			p.changed = true
		case field.IsList() && nameField(field) != nil:
			err = p.namedList(path, field, next.Get(field).List(), v.List())
		case field.Message() != nil && field.Cardinality() != protoreflect.Repeated && next.Has(field):
			err = p.message(fieldPath(path, field), next.Mutable(field).Message(), v.Message())
		default:
			err = p.client.checkField(path, field, v, sinceFunc(addedIn).within(stored))
		}
	}
	return err
}

func (p *preserver) namedList(
	parent string, field protoreflect.FieldDescriptor, next, stored protoreflect.List,
) error {
	name := nameField(field)
	byName := make(map[string]protoreflect.Message, next.Len())
	for i := range next.Len() {
		element := next.Get(i).Message()
		byName[element.Get(name).String()] = element
	}
	for i := range stored.Len() {
		old := stored.Get(i).Message()
		if element, kept := byName[old.Get(name).String()]; kept {
			if err := p.message(elementPath(parent, field, i, old), element, old); err != nil {
				return err
			}
		}
	}
	return nil
}

// nameField returns the field that identifies the elements of a list, or nil if they have none.
func nameField(list protoreflect.FieldDescriptor) protoreflect.FieldDescriptor {
	if list.Message() == nil {
		return nil
	}
	return list.Message().Fields().ByName("name")
}

func fieldPath(parent string, field protoreflect.FieldDescriptor) string {
	if parent == "" {
		return string(field.Name())
	}
	return parent + "." + string(field.Name())
}

func elementPath(
	parent string, list protoreflect.FieldDescriptor, i int, element protoreflect.Message,
) string {
	id := strconv.Itoa(i)
	if name := nameField(list); name != nil {
		id = strconv.Quote(element.Get(name).String())
	}
	return fieldPath(parent, list) + "[" + id + "]"
}
