package wire

import (
	"context"
	"net/url"

	"google.golang.org/grpc/metadata"
)

// These headers describe a change for the audit log. They grant nothing, and nodes do not verify
// them. Older nodes ignore them.
const (
	// OperatorHeader marks the calls of an operator's command. The records of other calls never evict
	// theirs.
	OperatorHeader = "leased-operator"
	// ForClientHeader and ForAddressHeader have the name and the host of the caller for which a relay
	// such as an agent acts, escaped as in a URL's query.
	ForClientHeader  = "leased-for-client"
	ForAddressHeader = "leased-for-address"
)

// AsOperator returns a context whose calls have OperatorHeader.
func AsOperator(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, OperatorHeader, "1")
}

// OnBehalfOf returns a context whose calls name the caller that they are relayed for.
func OnBehalfOf(ctx context.Context, client, host string) context.Context {
	return metadata.AppendToOutgoingContext(ctx,
		ForClientHeader, url.QueryEscape(client), ForAddressHeader, url.QueryEscape(host))
}
