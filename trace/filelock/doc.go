// Package filelock marks files as being written, with advisory locks that other processes can test.
//
// The Go API of this package may change in any release.
package filelock
