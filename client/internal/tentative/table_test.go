package tentative

import (
	"testing"
	"testing/synctest"
)

func TestAwaitRefund(t *testing.T) {
	for _, refunded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var table Table
			denied, holder, other := table.Begin("ann"), table.Begin("ann"), table.Begin("bob")
			denied.End(true) // its own refund is no news
			later := table.Begin("ann")
			result := make(chan bool, 1)
			go func() { result <- denied.AwaitRefund(t.Context()) }()
			other.End(true)
			if synctest.Wait(); len(result) > 0 {
				t.Fatal("the wait ended while credits were reserved")
			}
			if holder.End(refunded); <-result != refunded {
				t.Errorf("got %t, want %t", !refunded, refunded)
			}
			if later.End(false); len(table.accounts) > 0 {
				t.Errorf("%d accounts are left", len(table.accounts))
			}
		})
	}
}
