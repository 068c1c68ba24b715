package account_test

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/fsm/internal/account"
)

// A key leases credits, returns some, and keeps its usage when its limit changes.
func Example() {
	const second = account.Instant(time.Second)
	var a, scratch account.Account
	a.Init(account.Limit{Kind: account.Sliding, Amount: 100, Per: time.Minute}, account.Window{}, 0)

	end, _ := a.Grant(50, 30*second)
	fmt.Println("after a lease of 50:", a.Left())

	a.Advance(10 * second)
	a.Return(account.Lease{ID: 1, End: end}, 20, 30, a.At)
	fmt.Println("after 20 are returned:", a.Left())
	fmt.Println("all 100 are back in", a.ReadyAt(100, nil, &scratch).Sub(a.At))

	a.Edit(account.Limit{Kind: account.Sliding, Amount: 1000, Per: time.Hour}, account.Window{})
	fmt.Println("under 1,000 an hour:", a.Left())
	// Output:
	// after a lease of 50: 50
	// after 20 are returned: 70
	// all 100 are back in 1m0s
	// under 1,000 an hour: 970
}
