package virtualkey

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/testcluster"
)

// A gateway that connects to the new cluster before the restore has a second secret generated.
func TestObjectSecretIsSharedAndRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := testcluster.New(t, testcluster.Config{Nodes: 3})
		target := testcluster.New(t, testcluster.Config{})
		a, b, early := run(t, source.Admin()), run(t, source.Admin()), run(t, target.Admin())
		sleep(time.Second)
		secrets := a.ObjectSecrets()
		if len(secrets) != 1 || !reflect.DeepEqual(secrets, b.ObjectSecrets()) {
			t.Fatalf("got secrets %x and %x, want the same one", secrets, b.ObjectSecrets())
		}
		backup, err := source.Admin().Backup(t.Context())
		must(t, err)
		backup, err = admin.ParseBackup(backup.Encode())
		must(t, err)
		_, err = target.Admin().RestoreWith(t.Context(), backup, admin.RestoreOptions{})
		must(t, err)
		sleep(time.Second)
		if got := early.ObjectSecrets(); len(got) != 2 || !reflect.DeepEqual(got[1:], secrets) {
			t.Errorf("got secrets %x after the restore, want its own and then %x", got, secrets)
		}
	})
}
