// Package throttlekitv1 has the code that is generated from the ThrottleKit protocol.
//
// The Go API of this package may change in any release.
package throttlekitv1
