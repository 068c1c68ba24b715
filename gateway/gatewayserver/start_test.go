package gatewayserver

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client"
)

func TestRetryStart(t *testing.T) {
	setup := []error{client.ErrUnavailable, client.ErrNotAllowed, client.ErrUnknownBudget, nil}
	for _, test := range []struct {
		timeout time.Duration
		results []error
		want    error
	}{
		{time.Minute, setup, nil},
		{time.Second, setup, client.ErrNotAllowed},
		{0, setup, client.ErrUnavailable},
		{time.Minute, []error{client.ErrInvalid, nil}, client.ErrInvalid},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			err := retryStart(t.Context(), test.timeout, slog.New(slog.DiscardHandler), func() error {
				calls++
				return test.results[calls-1]
			})
			if !errors.Is(err, test.want) {
				t.Errorf("%+v: got %v", test, err)
			}
		})
	}
}
