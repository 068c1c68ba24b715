// Package certs has the certificates by which nodes and clients know each other, and the way in
// which connections begin.
//
// All of it lies in one directory: the CAs that are trusted (ca.crt), a certificate with its chain
// (tls.crt) and its key (tls.key). A Store reads them, and reads them again when they change. What
// does not fit together keeps the earlier ones in force.
//
// A member of a cluster has a certificate for a name that begins with "leased-server.", and it
// takes another server for a member if that one's certificate has the same name. So a client's
// certificate makes no member, and one CA may serve several clusters. The name has nothing to do
// with addresses: a member may move without a new certificate. A client's certificate may be bound
// to clusters too. Both sides reject, in the handshake, a certificate of other clusters only.
//
// A Gate decides for a node how connections begin: those of other members, by Server and Dial, and
// those of clients, by Credentials. The first byte tells TLS from plain text, so that one port can
// take both while a cluster changes to TLS, and so that each side is told when the other one speaks
// what it does not. ForClient is the client's side.
//
// Errors are a Problem: a sentence for operators, who see it on both sides.
package certs
