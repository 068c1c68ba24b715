package wire

import (
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeDocumentSource converts the source of a document.
func EncodeDocumentSource(h documents.Header) *leasedv1.DocumentSource {
	return &leasedv1.DocumentSource{Kind: string(h.Kind), Name: h.Name, Named: h.Named, Path: h.Path,
		Fleet: h.Fleet, Version: h.Version, Superseded: h.Superseded}
}

// DecodeDocumentSource converts the source of a document, without validating it.
func DecodeDocumentSource(in *leasedv1.DocumentSource) documents.Header {
	return documents.Header{Kind: documents.Kind(in.GetKind()), Name: in.GetName(),
		Named: in.GetNamed(), Path: in.GetPath(), Fleet: in.GetFleet(), Version: in.GetVersion(),
		Superseded: in.GetSuperseded()}
}
