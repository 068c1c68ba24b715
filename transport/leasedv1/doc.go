// Package leasedv1 has the code that is generated from the gRPC API leased.v1. README.md describes
// the API.
//
// The Go API of this package may change in any release.
package leasedv1
