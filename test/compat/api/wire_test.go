//go:build integration

package api

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/leased-io/leased/transport/leasedv1"
)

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
	check(t, "wire.txt", func(earlier []string) (broken, added []string) {
		for _, line := range earlier {
			if !today[line] {
				broken = append(broken, line)
			}
			delete(today, line)
		}
		return broken, slices.Sorted(maps.Keys(today))
	})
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
