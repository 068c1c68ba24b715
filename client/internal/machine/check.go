package machine

import (
	"bytes"

	"github.com/leased-io/leased/fsm"
)

// Check returns an error if the state breaks an invariant, or its snapshot cannot be read.
func (m *Machine) Check() (err error) {
	var snapshot bytes.Buffer
	m.fsm.View(func(s *fsm.State) {
		if err = fsm.Check(s); err == nil {
			err = s.Snapshot(&snapshot)
		}
	})
	if err == nil {
		_, err = fsm.Restore(&snapshot, nil)
	}
	return err
}
