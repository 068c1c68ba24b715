// Package filelock marks files as being written, with advisory locks that other processes can test.
package filelock
