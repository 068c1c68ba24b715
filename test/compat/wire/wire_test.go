// Package wire checks that the gRPC API keeps the fields, enum values and methods of every release.
// wire.txt lists them. A release adds its new ones with:
//
//	go test ./test/compat/wire -write
package wire

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/leased-io/leased/transport/leasedv1"
)

var write = flag.Bool("write", false, "add what is new to wire.txt; no line is removed")

// TestWire fails if messages of an earlier release would be read differently.
func TestWire(t *testing.T) {
	today := map[string]bool{}
	protoregistry.GlobalFiles.RangeFilesByPackage("leased.v1",
		func(file protoreflect.FileDescriptor) bool {
			wireMessages(today, file.Messages())
			wireEnums(today, file.Enums())
			for i := range file.Services().Len() {
				wireMethods(today, file.Services().Get(i).Methods())
			}
			return true
		})
	released, err := os.ReadFile("wire.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(strings.TrimSpace(string(released)), "\n") {
		if !today[line] {
			t.Errorf("the API no longer has: %s", line)
		}
	}
	if *write && !t.Failed() {
		text := strings.Join(slices.Sorted(maps.Keys(today)), "\n") + "\n"
		if err := os.WriteFile("wire.txt", []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

func wireMessages(lines map[string]bool, messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		message := messages.Get(i)
		wireMessages(lines, message.Messages())
		wireEnums(lines, message.Enums())
		for j := range message.Fields().Len() {
			f := message.Fields().Get(j)
			kind := f.Kind().String()
			switch {
			case f.IsMap():
				kind = fmt.Sprintf("map of %s to %s", f.MapKey().Kind(), f.MapValue().Kind())
			case f.Message() != nil:
				kind = string(f.Message().FullName())
			case f.Enum() != nil:
				kind = string(f.Enum().FullName())
			}
			line := fmt.Sprintf("field %s %d %s %s", f.FullName(), f.Number(), f.Cardinality(), kind)
			lines[line] = true
		}
	}
}

func wireEnums(lines map[string]bool, enums protoreflect.EnumDescriptors) {
	for i := range enums.Len() {
		for j := range enums.Get(i).Values().Len() {
			value := enums.Get(i).Values().Get(j)
			lines[fmt.Sprintf("enum %s %d", value.FullName(), value.Number())] = true
		}
	}
}

func wireMethods(lines map[string]bool, methods protoreflect.MethodDescriptors) {
	for i := range methods.Len() {
		m := methods.Get(i)
		lines[fmt.Sprintf("call %s %s stream %t, %s stream %t", m.FullName(), m.Input().FullName(),
			m.IsStreamingClient(), m.Output().FullName(), m.IsStreamingServer())] = true
	}
}
