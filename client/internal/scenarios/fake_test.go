package scenarios

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/fake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeWorld is the coordinator in memory that the client's tests have.
type fakeWorld struct{ *fake.Cluster }

func (w fakeWorld) Endpoints() []string { return w.Addrs() }

func (w fakeWorld) Put(_ *testing.T, name string, limits ...budget.Limit) {
	w.Cluster.Put(name, limits...)
}

func (w fakeWorld) Options(*testing.T) []client.Option { return nil }
func (w fakeWorld) Judge(*testing.T)                   {}

func (w fakeWorld) Failover(*testing.T) {
	w.Node("a:1").Kill()
	w.Lead("")
	time.AfterFunc(time.Second, func() { w.Lead("b:1") })
}

func (w fakeWorld) CutMinority(*testing.T) (address string, heal func()) {
	w.Node("a:1").Blackhole(true)
	w.Lead("b:1")
	return "a:1", func() { w.Node("a:1").Blackhole(false) }
}

func TestOverMemory(t *testing.T) {
	Run(t, func(t *testing.T, _ string) World { return fakeWorld{fake.New(t, 3)} })
}
