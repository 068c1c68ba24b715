// Package wire converts between the messages of leased.v1 and the Go types that the coordinator
// and its clients work with. Encode functions make messages; Decode functions read them.
//
// Whatever is decoded has come from another process, so it is checked here, once: every index,
// amount and list length is within its bounds afterwards. An error names the field and its value.
// The sender of a request is told that error; the reader of a bad answer has an unknown outcome
// and sends the request again.
//
// The Go API of this package may change in any release.
package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Bounds of one message, in bytes. gRPC's own bound for what a client reads is lower than some
// valid answers are.
const (
	// MaxRequest bounds a request: it is many times the largest valid one alone, and twice what a
	// client puts into a batch.
	MaxRequest = 256 << 10
	// MaxAnswer bounds an answer: a list of ten thousand large budgets. An answer that would be larger
	// is refused, and says so.
	MaxAnswer = 64 << 20
)

// CheckKnown returns an error that names the first message in m, or m itself by its name, which has
// a field that this version does not know. A newer client's budget that is half understood would be
// another budget, so the server refuses it. Answers are not checked: newer servers may say more.
func CheckKnown(name string, m proto.Message) error {
	if at := firstUnknown(name, "", m.ProtoReflect()); at != "" {
		return fmt.Errorf("%s: has a field that this version does not know", at)
	}
	return nil
}

// firstUnknown returns the path of the first message in m that has an unknown field; empty if
// there is none. The path of m's own fields begins with prefix. The recursion is as deep as the
// messages of leased.v1 are nested, none of which contains itself.
func firstUnknown(name, prefix string, m protoreflect.Message) (at string) {
	if len(m.GetUnknown()) > 0 {
		return name
	}
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		path := prefix + string(field.Name())
		switch {
		case field.Message() == nil || field.IsMap(): // the maps of leased.v1 hold text
		case field.IsList():
			for i := 0; i < v.List().Len() && at == ""; i++ {
				element := fmt.Sprintf("%s[%d]", path, i)
				at = firstUnknown(element, element+".", v.List().Get(i).Message())
			}
		default:
			at = firstUnknown(path, path+".", v.Message())
		}
		return at == ""
	})
	return at
}

// checkLen returns an error if a list is longer than it may be. It is called before the list is
// copied.
func checkLen(field string, n, most int) error {
	if n > most {
		return fmt.Errorf("%s: %d, at most %d", field, n, most)
	}
	return nil
}
