package budgetcmd

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/transport/leasedv1"
)

// writeBlocks writes a budgets.yaml that blocks keys, and returns the command that applies it.
func writeBlocks(t *testing.T, dir string, keys ...string) string {
	t.Helper()
	list := ""
	for _, key := range keys {
		list += key + ": {blocked: true}, "
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "budgets.yaml")
	clitest.WriteFile(t, file, []byte(tenantsWith("1h", "pro", ", keys: {"+list+"}")))
	return "budget apply --yes -f " + file
}

func newCheckout(t *testing.T, url string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, ".git"), 0o700); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, ".git", "config"),
		[]byte("[core]\n\tbare = false\n[remote \"origin\"]\n\turl = "+url+"\n\tfetch = x\n"))
	return dir
}

func TestPipelinesWithOneBaseName(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		first := newCheckout(t, "git@example.com:acme/shop.git")
		expect(t, cli.ExitOK, "", writeBlocks(t, first+"/a", "ann", "amy"), "")
		// The next checkout of the same file is the same source.
		repository := newCheckout(t, "https://user:secret@example.com/acme/shop")
		expect(t, cli.ExitOK, "", writeBlocks(t, repository+"/a", "ann"),
			`^budget tenants: these keys are unblocked: "amy"\nbudget tenants: changed`)
		other := writeBlocks(t, repository+"/b", "bob")
		expect(t, cli.ExitUsage, "", other, `b/budgets.yaml removes .*/a/budgets.yaml .* --source`)
		expect(t, cli.ExitUsage, "", writeBlocks(t, newCheckout(t, "ssh://example.com/acme/blog")+"/a"),
			`: acme/blog//a/budgets.yaml removes .* acme/shop//a/budgets.yaml`)
		expect(t, cli.ExitOK, "", other+" --source b", "")
		wantTenantKey(t, c, "ann", "", true)
		// Outside a repository, another checkout and another pipeline look alike.
		expect(t, cli.ExitOK, "", writeBlocks(t, t.TempDir()), `"ann".*/a/budgets.yaml .* --source`)
		wantTenantKey(t, c, "ann", "", false)
		wantTenantKey(t, c, "bob", "", true)
	})
}

func TestFileThatGetsANameKeepsItsKeys(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir := t.TempDir()
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "ann", "bob"), "")
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "ann")+" --source ci", `of others stay: key "bob"`)
		expect(t, cli.ExitOK, "", writeBlocks(t, t.TempDir())+" --source ci", `unblocked: "ann"`)
		wantTenantKey(t, c, "ann", "", false)
		wantTenantKey(t, c, "bob", "", true)
	})
}

func TestBlockStaysWhileAnySourceHasIt(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		a, b := t.TempDir(), t.TempDir()
		expect(t, cli.ExitOK, "", writeBlocks(t, a, "ann", "bob")+" --source a", "")
		expect(t, cli.ExitOK, "", writeBlocks(t, b, "ann")+" --source b", "")
		expect(t, cli.ExitOK, "", "key block tenants bob", "")
		expect(t, cli.ExitOK, "", writeBlocks(t, a)+" --source a",
			`"ann": the key's block \(from apply b\).*"bob": the key's block \(from a command`)
		expect(t, cli.ExitOK, "", writeBlocks(t, b)+" --source b", `unblocked: "ann"`)
		wantTenantKey(t, c, "bob", "", true)
	})
}

func TestPruneKeepsTheKeySettingsOfOthers(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir, other := t.TempDir(), clitest.SimpleBudgets("other")
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "spam"), "")
		expect(t, cli.ExitOK, other, "budget apply --prune --dry-run -f -", "tenants: would be deleted")
		setTenantKeys(t, c, budget.KeySettings{Key: "acme", Plan: "pro"})
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "eve")+" --prune", "2 keys changed")
		expect(t, cli.ExitOK, other, "budget apply --prune --yes -f -",
			"not pruned.*tenants; --prune-keys")
		wantTenantKey(t, c, "acme", "pro", false)
		expect(t, cli.ExitOK, clitest.SimpleBudgets("tenants"), "budget apply -f -", "lie dormant")
		expect(t, cli.ExitOK, other, "budget apply --prune --yes -f -", "not pruned")
		expect(t, cli.ExitOK, other, "budget apply --prune --prune-keys --yes -f -", "tenants: deleted")
	})
}

// The expiry of a temporary command once brought back the file's block that support had lifted.
func TestTemporaryBlockEndsAsItBegan(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		expect(t, cli.ExitOK, "", writeBlocks(t, t.TempDir(), "ann", "bob"), "")
		expect(t, cli.ExitOK, "", "key unblock tenants ann", "")
		expect(t, cli.ExitOK, "", "key block tenants ann bob --for 2s", "")
		time.Sleep(time.Minute) //nolint:forbidigo // virtual time: a synctest bubble
		wantTenantKey(t, c, "ann", "", false)
		wantTenantKey(t, c, "bob", "", true)
	})
}

// The retry after a lost response finds nothing to do, and apply once printed "unchanged" then.
func TestApplyReportsAnEditWhoseResponseIsLost(t *testing.T) {
	clitest.InCluster(t, func(t *testing.T, c *testcluster.Cluster) {
		dir := t.TempDir()
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "ann"), "created")
		var lost atomic.Bool
		loseFirstWrite := func(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn,
			invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			err := invoke(ctx, method, req, resp, conn, opts...)
			if merge, ok := req.(*leasedv1.MergeRequest); ok && !merge.GetDryRun() && !lost.Swap(true) {
				return status.Error(codes.Unavailable, "connection reset")
			}
			return err
		}
		clitest.ConnectTo(t, c.Endpoints(), append(c.ClientOptions(),
			client.WithDialOptions(grpc.WithChainUnaryInterceptor(loseFirstWrite)))...)
		expect(t, cli.ExitOK, "", writeBlocks(t, dir, "bob"), "tenants: changed.*2 keys changed")
		if !lost.Load() {
			t.Error("no response was lost")
		}
	})
}
