package demo

import "io"

// ReadCSV is ReadRecording without its notes.
//
// Deprecated: use ReadRecording.
func ReadCSV(r io.Reader) (Workload, error) {
	w, _, err := ReadRecording(r)
	return w, err
}
