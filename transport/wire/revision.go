package wire

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// RevisionHeader states, as a decimal number, the API revision whose fields a client knows. Nodes
// keep the client from erasing later fields: they preserve them, or reject the call with
// ReasonOutdatedClient.
const RevisionHeader = "leased-api-revision"

// ExportHeader marks a read whose result the client saves in order to apply it later. Nodes reject
// such a read if the result has a field of a later revision than the client's.
const ExportHeader = "leased-export"

// APIRevision returns the API revision of this release. It grows with each release that adds a
// field to stored data, such as budgets or the access policy.
func APIRevision() int { return 5 }

// ForExport returns a context whose calls have ExportHeader.
func ForExport(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, ExportHeader, "1")
}
