package agent

import (
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// rawStringCodec is gRPC's protobuf codec, except that a string of a request may have any bytes.
// Envoy copies header values into strings, and admits a request whose call fails. So one byte that
// is not UTF-8 would otherwise skip all limits.
type rawStringCodec struct{ encoding.CodecV2 }

func newRawStringCodec() rawStringCodec {
	return rawStringCodec{encoding.GetCodecV2(grpcproto.Name)}
}

// Unmarshal implements encoding.CodecV2. Only a request that fails takes the slow path.
func (c rawStringCodec) Unmarshal(data mem.BufferSlice, v any) error {
	err := c.CodecV2.Unmarshal(data, v)
	message, isProto := v.(proto.Message)
	if err == nil || !isProto {
		return err
	}
	proto.Reset(message)
	return mergeRaw(data.Materialize(), message.ProtoReflect())
}

// mergeRaw decodes data into m without validating its strings. No request of the agent has a
// recursive type, so the schema bounds the depth.
func mergeRaw(data []byte, m protoreflect.Message) error {
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return protowire.ParseError(size)
		}
		var err error
		field := m.Descriptor().Fields().ByNumber(number)
		if field != nil && wireType == protowire.BytesType && mayHaveStrings(field) {
			_, _, tagSize := protowire.ConsumeTag(data)
			value, _ := protowire.ConsumeBytes(data[tagSize:]) // ConsumeField has checked both
			err = mergeRawField(value, m, field)
		} else {
			err = proto.UnmarshalOptions{Merge: true}.Unmarshal(data[:size], m.Interface())
		}
		if err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

func mayHaveStrings(field protoreflect.FieldDescriptor) bool {
	return field.Kind() == protoreflect.StringKind ||
		field.Kind() == protoreflect.MessageKind && !field.IsMap()
}

func mergeRawField(value []byte, m protoreflect.Message, field protoreflect.FieldDescriptor) error {
	switch isString := field.Kind() == protoreflect.StringKind; {
	case isString && field.IsList():
		m.Mutable(field).List().Append(protoreflect.ValueOfString(string(value)))
	case isString:
		m.Set(field, protoreflect.ValueOfString(string(value)))
	case field.IsList():
		return mergeRaw(value, m.Mutable(field).List().AppendMutable().Message())
	default:
		return mergeRaw(value, m.Mutable(field).Message())
	}
	return nil
}
