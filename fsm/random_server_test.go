package fsm_test

import (
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/fakenode"
)

// withClient serves the API of a state in memory while use runs.
func withClient(s *fsm.State, use func(*admin.Client) error) error {
	dial, stop, err := fakenode.Serve(s)
	if err != nil {
		return err
	}
	defer stop()
	client, err := admin.New([]string{fakenode.Address}, admin.WithToken(operatorToken),
		admin.WithDialOptions(dial))
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}
